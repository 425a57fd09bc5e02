// Projects that the last release has written and deployed, upgraded from today's tarball.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { VERSION } from '../../runtime/version.ts'
import { directoryWith } from '../cli/set-up.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { LAST_RELEASE, missingCommit, unpackReleased } from '../support/released-source.ts'
import { isFull } from '../support/suites.ts'
import { call, missingHost, openAccount, shell, versionOf } from './cloud-account.ts'
import { installPackage } from './installed.ts'

const COMMIT_ALL = 'git add --all && git -c user.name=test -c user.email=test@example.com commit --quiet -m Update'

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

async function edit(file: string, change: (text: string) => string): Promise<string> {
  const text = change(await readFile(file, 'utf8'))
  await writeFile(file, text)
  return text
}

async function upgradeProject(t: TestContext, host: string): Promise<void> {
  const [app, temporary] = await Promise.all([
    directoryWith(t, { 'mix.exs': 'def project, do: [app: :shop]' }),
    directoryWith(t),
  ])
  const project = join(app, `rollcall-${host}`)
  const config = join(project, 'rollcall.yaml')
  const member = 'shop@10.0.0.2'
  const follow = await openAccount(t, host)
  const { cli } = await unpackReleased(t)
  const first = await shell(`node ${cli} init ${host}`, app)
  const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(first)
  // The lease must outlast the upgrade, which installs and bundles.
  const edited = await edit(config, (text) =>
    text.replace(/(?<=^ +)web(?=:)/m, 'edited').replace(/^( +)store: /m, '$1ttl: 1h\n$&'),
  )
  const [before] = await follow(
    [`cd ${project}`, 'npm install', `npx ${host === 'worker' ? 'wrangler' : 'cdk'} deploy`],
    app,
  )
  assert.equal(await versionOf(before), LAST_RELEASE.version)
  const lease = { method: 'PUT', path: `edited/members/${member}`, body: '{"id":"before"}' }
  assert.equal((await (await call(before, token, lease)).json()).ttlMs, 3_600_000)

  await shell(`git init --quiet && ${COMMIT_ALL}`, app)
  const command = `npx --yes --package ${installed.tarball} rollcall init ${host} --upgrade`
  const printed = await shell(command, app, [`TMPDIR=${temporary}`])
  assert.equal(await readFile(config, 'utf8'), edited)
  assert.match(await readFile(join(project, 'client/src/rollcall.app.src'), 'utf8'), new RegExp(`"${VERSION}"`))
  assert.doesNotMatch(printed, /^Warnings:/m)

  async function assertServes(commands: readonly string[], cwd: string, caller: string): Promise<void> {
    const [deployed] = await follow(commands, cwd)
    assert.deepEqual([deployed.name, await versionOf(deployed)], [before.name, VERSION])
    const plan = { method: 'POST', path: 'edited/plan', body: '{"self":"shop@10.0.0.1","connected":[]}' }
    const { connect } = await (await call(deployed, caller, plan)).json()
    const { members } = await (await call(deployed, caller, { path: 'edited/members' })).json()
    assert.deepEqual([connect.map(({ node }) => node), members.map(({ id }) => id)], [[member], ['before']])
  }

  await assertServes(linesBelow(printed, 'Deploy'), app, token)

  const steps = await shell('node_modules/.bin/rollcall token --name second --verbs read,plan,register', project)
  const [line] = /^ +(- )?\{.*sha256.*\n/m.exec(steps)
  await edit(config, (text) => text + line)
  const [, newToken] = /^token +(\S+)/m.exec(steps)
  await assertServes(linesBelow(steps, 'Deploy'), project, newToken)
}

describe('a project with an edited config keeps its name, its token and its leases', {
  skip: installed.missing,
  concurrency: 2,
}, () => {
  for (const host of isFull ? ['worker', 'lambda'] : ['worker']) {
    it(`from init ${host} of the last release`, { skip: missingCommit() || missingHost(host) }, (t) =>
      upgradeProject(t, host),
    )
  }
})
