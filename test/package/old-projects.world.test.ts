// Projects that released versions have written and deployed, upgraded from today's tarball and rolled back.
import assert from 'node:assert/strict'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { VERSION } from '../../runtime/version.ts'
import { directoryWith } from '../cli/set-up.ts'
import { blocks, readDocument, sectionOf } from '../support/documents.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { COMMITS, missingCommit, unpackReleased } from '../support/released-source.ts'
import { isFull } from '../support/suites.ts'
import { call, missingHost, openAccount, shell, versionOf } from './cloud-account.ts'
import { installPackage } from './installed.ts'

const USUAL = '0.6.0 worker'
// These projects have no `hosts`, need manual edits, and keep a Worker's config in wrangler.toml.
const LEGACY = new Set(['0.3.0', '0.4.0'])

const COMMIT_ALL = 'git add --all && git -c user.name=test -c user.email=test@example.com commit --quiet -m Update'

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

async function edit(file: string, change: (text: string) => string): Promise<string> {
  const text = change(await readFile(file, 'utf8'))
  await writeFile(file, text)
  return text
}

async function upgradeProject(t: TestContext, version: string, host: string): Promise<void> {
  const [app, temporary] = await Promise.all([
    directoryWith(t, { 'mix.exs': 'def project, do: [app: :shop]' }),
    directoryWith(t),
  ])
  const project = join(app, `rollcall-${host}`)
  const isLegacy = LEGACY.has(version)
  const isToml = isLegacy && host === 'worker'
  const config = join(project, isToml ? 'wrangler.toml' : 'rollcall.yaml')
  const member = isLegacy ? 'shop@web1.example.com' : 'shop@10.0.0.2'
  const follow = await openAccount(t, host)
  const first = await shell(`node ${await unpackReleased(t, COMMITS[version])} init ${host}`, app)
  const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(first)
  // The lease must outlast the upgrade, which installs and bundles.
  const edited = await edit(config, (text) =>
    text
      .replace(/(?<=^ +"?)web(?="?:)/m, 'edited')
      .replace('"store": ', '"ttl": "1h", $&')
      .replace(/^( +)store: /m, '$1ttl: 1h\n$&'),
  )
  const [before] = await follow(
    [`cd ${project}`, 'npm install', `npx ${host === 'worker' ? 'wrangler' : 'cdk'} deploy`],
    app,
  )
  assert.equal(await versionOf(before), version)
  const lease = { method: 'PUT', path: `edited/members/${member}`, body: '{"id":"before"}' }
  assert.equal((await (await call(before, token, lease)).json()).ttlMs, 3_600_000)

  await shell(`git init --quiet && ${COMMIT_ALL}`, app)
  const command = `npx --yes --package ${installed.tarball} rollcall init ${host} --upgrade`
  const upgrade = () => shell(command, app, [`TMPDIR=${temporary}`])
  const printed = await upgrade()
  assert.equal(await readFile(config, 'utf8'), edited)
  assert.match(await readFile(join(project, 'client/src/rollcall.app.src'), 'utf8'), new RegExp(`"${VERSION}"`))
  assert.equal(/^Warnings:\n.*topologies\.edited: without hosts/m.test(printed), isLegacy, printed)

  async function assertServes(
    commands: readonly string[],
    cwd: string,
    caller: string,
    wanted = VERSION,
  ): Promise<void> {
    const [deployed] = await follow(commands, cwd)
    assert.deepEqual([deployed.name, await versionOf(deployed)], [before.name, wanted])
    const plan = { method: 'POST', path: 'edited/plan', body: '{"self":"shop@10.0.0.1","connected":[]}' }
    const { connect } = await (await call(deployed, caller, plan)).json()
    const { members } = await (await call(deployed, caller, { path: 'edited/members' })).json()
    assert.deepEqual([connect.map(({ node }) => node), members.map(({ id }) => id)], [[member], ['before']])
  }

  // The printed lines are optional.
  await assertServes(linesBelow(printed, 'Deploy'), app, token)

  if (isLegacy) {
    await (host === 'worker' ? addWorkerLines(printed, project) : addStackLines(printed, app))
    assert.match(await upgrade(), /^1\. Deploy/m)
  }
  const steps = await shell('node_modules/.bin/rollcall token --name second --verbs read,plan,register', project)
  const [line] = /^ +(- )?\{.*sha256.*\n/m.exec(steps)
  await edit(config, (text) => (isToml ? text.replace('"auth": [\n', `$&${line}`) : text + line))
  const [, newToken] = /^token +(\S+)/m.exec(steps)
  await assertServes(linesBelow(steps, 'Deploy'), project, newToken)

  if (isLegacy) return
  const [rollBack] = blocks(sectionOf(await readDocument('docs/guides/operations.md'), 'Roll back'), 'sh')
  await shell(`${COMMIT_ALL}\n${rollBack.replaceAll('worker', host)}`, app, ['COMMIT=HEAD~'])
  await assertServes(['npm install', ...linesBelow(steps, 'Deploy')], project, newToken, version)
  assert.match(await readFile(join(project, 'client/src/rollcall.app.src'), 'utf8'), new RegExp(`"${version}"`))
}

async function addWorkerLines(printed: string, project: string): Promise<void> {
  assert.match(printed, /code_update_strategy\]\n +mode = "immediate"/)
  for (const step of printed.split('\n\n')) {
    if (/^\d\. At the end of/.test(step)) {
      await appendFile(join(project, 'wrangler.toml'), `${linesBelow(step, 'At the end').join('\n')}\n`)
    }
    for (const call of /^\d\. In .*check\.js/.test(step) ? linesBelow(step, 'In') : []) {
      await edit(join(project, 'check.js'), (text) => text.replace(call.replace(', console.warn', ''), call))
    }
  }
}

async function addStackLines(printed: string, app: string): Promise<void> {
  assert.deepEqual(linesBelow(printed, 'In .*stack\\.ts'), ['const slowest = 3_500'])
  const [diff] = linesBelow(printed, 'The function runs with yours')
  assert.match(await shell(`set +e; ${diff}; true`, app), /^\+.*NotConnected/m)
  await shell(linesBelow(printed, 'If you have no edits')[0], app)
}

describe('a project with an edited config keeps its name, its token and its leases', {
  skip: installed.missing,
  concurrency: 2,
}, () => {
  for (const [version, commit] of Object.entries(COMMITS)) {
    for (const host of ['worker', 'lambda']) {
      if (!isFull && `${version} ${host}` !== USUAL) continue
      it(`from init ${host} of ${version}`, { skip: missingCommit(commit) || missingHost(host) }, (t) =>
        upgradeProject(t, version, host),
      )
    }
  }
})
