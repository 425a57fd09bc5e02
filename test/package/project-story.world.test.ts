// The life of a function's project, from the tarball: the first deployment, a new token, a lost one, staging and an
// upgrade. Every command is one that rollcall or its guide prints, and the nodes themselves say what happened.
import assert from 'node:assert/strict'
import { appendFile, readdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { VERSION } from '../../runtime/version.ts'
import { directoryWith } from '../cli/set-up.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { untilFullMesh } from '../support/full-mesh.ts'
import { missingNamespaces } from '../support/namespaces.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { missingPrograms } from '../support/programs.ts'
import { isFull } from '../support/suites.ts'
import { HANG_MS, until } from '../support/until.ts'
import { call, missingHost, openAccount, shell, versionOf } from './cloud-account.ts'
import { installPackage } from './installed.ts'
import { buildImage, createApp, editApp, openHosts } from './phoenix-app.ts'

const NEXT_VERSION = '99.0.0'
const PAGES = await Promise.all(['docs/guides/function-deploy.md', 'docs/guides/operations.md'].map(readDocument))
const GUIDE = blocks(PAGES.join(''), 'sh').join('')

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

/** The guide's command with these words. */
function guideCommand(words: string, host = 'worker'): string {
  const line = GUIDE.split('\n').find((each) => each.includes(words)) ?? assert.fail(`The guide has no ${words}.`)
  return line.replaceAll('worker', host)
}

/** Today's package under a later version. */
async function packNextVersion(t: TestContext): Promise<string> {
  const directory = await directoryWith(t)
  const own = ['package.json', 'dist/runtime/version.js', 'dist/agent/chunks/*.js'].map((path) => `package/${path}`)
  await shell(
    `tar -xzf ${installed.tarball}
    sed -i -E "s/([\\"'])${VERSION}([\\"'])/\\1${NEXT_VERSION}\\2/" ${own.join(' ')}
    tar -czf rollcall-${NEXT_VERSION}.tgz package`,
    directory,
  )
  return join(directory, `rollcall-${NEXT_VERSION}.tgz`)
}

function tokensIn(printed: string): { token: string; readToken: string } {
  const [, token] = linesBelow(printed, 'For the nodes')[0].split('=')
  return { token, readToken: linesBelow(printed, 'Read-only')[0] }
}

async function tellStory(t: TestContext, host: string): Promise<void> {
  const [app, follow, [spare, ...nodes]] = await Promise.all([createApp(t), openAccount(t, host), openHosts(t, 4)])
  const project = join(app, `rollcall-${host}`)
  const log = () => [spare, ...nodes].map(({ node, output }) => `${node}:${output()}`).join('\n')
  const expectedLosses = new Map(nodes.map((each) => [each, []]))

  /** Each node may lose only the one that is being restarted, and that once. */
  async function restartNodes(release: string, url: string, token: string): Promise<void> {
    for (const restarted of nodes) {
      await restarted.stop()
      for (const [each, losses] of expectedLosses) if (each !== restarted) losses.push(restarted.node)
      await restarted.start(release, { url, token })
      await untilFullMesh(nodes, HANG_MS)
    }
  }

  /** Runs the printed check until it exits with 0. */
  async function check(printed: string, { url }, token: string): Promise<string> {
    const [, directory] = /Check the cluster, in (.*):/.exec(printed)
    const variables = [`ROLLCALL_URL=${url}`, `ROLLCALL_TOKEN=${token}`]
    let output = ''
    const succeeds = async () =>
      Boolean((output = await shell(linesBelow(printed, 'Check')[0], join(app, directory), variables)))
    await until(`${directory} to be connected`, succeeds, { intervalMs: 3_000, hint: log })
    return output
  }

  // The app's front end is a Worker too. No printed command may deploy that one.
  await writeFile(join(app, 'wrangler.jsonc'), '{ "name": "shop-frontend", "main": "missing.js" }')
  const filesBefore = await readdir(app)
  const init = guideCommand('init worker --app shop', host)
  const printed = await shell(init, app, [`TARBALL=${installed.tarball}`])
  assert.deepEqual(await readdir(app), [...filesBefore, basename(project)].toSorted())
  const { readToken, token: firstToken } = tokensIn(printed)
  let nodesToken = { name: 'agents', token: firstToken }
  let [production] = await follow(linesBelow(printed, 'Deploy the function'), app)
  await editApp(app, printed)
  const release = await buildImage(t, app)
  for (const each of nodes) await each.start(release, { url: production.url, token: firstToken })
  await untilFullMesh(nodes, HANG_MS)
  assert.match(await check(printed, production, readToken), /All 3 members are connected/)
  // A cold start can make `global` reconnect nodes. From here on, no connection may be lost.
  for (const [each, losses] of expectedLosses) losses.push(...each.lost())

  const stranger = { method: 'PUT', path: 'web/members/shop@203.0.113.9', body: '{"id":"1"}' }
  assert.equal((await call(production, readToken, stranger)).status, 403)

  /** Takes the steps that `rollcall token` has printed. */
  async function replaceToken(steps: string): Promise<void> {
    const old = nodesToken
    const [line, name] = /^ {2}- \{ name: ([\w-]+).*\n/m.exec(steps)
    nodesToken = { name, token: /^token +(\S+)/m.exec(steps)[1] }
    const config = join(project, 'rollcall.yaml')
    await appendFile(config, line)
    ;[production] = await follow(linesBelow(steps, 'Deploy the function'), project)
    await restartNodes(release, production.url, nodesToken.token)
    const from = production.log().length
    const isLogged = (token) => new RegExp(`token\\W+${token.name}["'\\\\]`).test(production.log().slice(from))
    await until('the new name in the log', () => isLogged(nodesToken), { hint: production.log })
    assert.ok(!isLogged(old))
    await writeFile(
      config,
      (await readFile(config, 'utf8')).replace(new RegExp(`^.* name: ${old.name},.*\\n`, 'm'), ''),
    )
    ;[production] = await follow(linesBelow(steps, 'Deploy the function'), project)
    assert.equal((await call(production, old.token)).status, 401)
  }

  await replaceToken(await shell(guideCommand('rollcall token --name'), project))
  // Someone who has lost the token, and has not read the guide.
  const [, advised] = /^For nodes, run this instead:\n +(.*)/m.exec(
    await shell('node_modules/.bin/rollcall token', project),
  )
  await replaceToken(await shell(advised, project))

  const stagingSteps = await shell(guideCommand('--app shop-staging', host), app)
  const [staging] = await follow(linesBelow(stagingSteps, 'Deploy the function'), app)
  const stagingTokens = tokensIn(stagingSteps)
  await spare.start(release, { url: staging.url, token: stagingTokens.token })
  assert.deepEqual([production.name, staging.name], ['shop-rollcall', 'shop-staging-rollcall'])
  assert.equal((await call(production, stagingTokens.token)).status, 401)
  assert.equal((await call(staging, nodesToken.token)).status, 401)

  const variables = [`TARBALL=${await packNextVersion(t)}`]
  const upgradeSteps = await shell(guideCommand('--upgrade', host), app, variables)
  const upgraded = await follow(linesBelow(upgradeSteps, 'Deploy'), app)
  assert.deepEqual(await Promise.all(upgraded.map(versionOf)), [NEXT_VERSION, NEXT_VERSION])
  await restartNodes(await buildImage(t, app), production.url, nodesToken.token)

  assert.match(await check(printed, production, readToken), /All 3 members are connected/)
  assert.match(await check(stagingSteps, staging, stagingTokens.readToken), /The only member is running/)
  assert.doesNotMatch(spare.output(), /nodeup/)
  for (const [each, losses] of expectedLosses) assert.deepEqual(each.lost(), losses, log())
}

describe('a project deploys, replaces two tokens, adds staging and upgrades, and loses no healthy connection', {
  skip: installed.missing || missingPrograms('elixir') || missingNamespaces(),
  concurrency: true,
}, () => {
  // In the usual run, first-deploy.world.test.ts has Lambda.
  for (const host of isFull ? ['worker', 'lambda'] : ['worker'])
    it(`with init ${host}`, { skip: missingHost(host) }, (t) => tellStory(t, host))
})
