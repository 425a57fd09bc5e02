// Follows docs/guides/quickstart.md on one machine, from the tarball to three JavaScript services and three Elixir
// nodes. git.world.test.ts has its first step.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, it } from 'node:test'
import { parse, stringify } from 'yaml'
import { startEpmd } from '../peers/erlang/erlang.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { freePorts } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { until } from '../support/until.ts'
import { shell } from './cloud-account.ts'
import { installPackage } from './installed.ts'
import { createApp, replaceIn } from './phoenix-app.ts'
import { start } from './terminal.ts'

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

it('the quickstart connects three JavaScript services and three Elixir nodes, and shows a kill of each', {
  skip: installed.missing || missingPrograms('elixir', 'epmd'),
}, async (t) => {
  const [port, ...ports] = await freePorts(4)
  const page = (await readDocument('docs/guides/quickstart.md')).replaceAll('8787', String(port))
  const blockWith = (words) => blocks(page, 'sh').find((block) => block.includes(words)) ?? assert.fail(words)
  const epmd = await startEpmd()
  const terminals = []
  // This comes before the removal of the directory.
  t.after(() => Promise.all([epmd.stop(), ...terminals.map((terminal) => terminal.kill())]))
  const app = await createApp(t)
  function type(script: string) {
    const env = { ERL_EPMD_PORT: epmd.port, ERL_AFLAGS: '-start_epmd false' }
    terminals.push(start(t, ['sh', '-ec', script], { cwd: app, env }))
    return terminals.at(-1)
  }

  const [setUp, serve] = blockWith('init serve').split(/^(?=npm start)/m)
  const printed = await shell(`npm init --yes\n${setUp}`, app, [`dir=${dirname(installed.tarball)}`])
  const file = join(app, 'rollcall-serve/rollcall.yaml')
  const config = parse(await readFile(file, 'utf8'))
  config.topologies.services = structuredClone(config.topologies.web)
  await writeFile(file, stringify(config))
  await type(`cd rollcall-serve && ${serve.replace(/ *#.*\n/, '')} --port ${port}`).says(/listens on/)

  await shell(blockWith('cp rollcall-serve'), app)
  await writeFile(join(app, 'service.mjs'), blocks(page, 'js')[0].replace("'web'", "'services'"))
  await replaceIn(join(app, 'mix.exs'), /# \{:dep_from_hexpm.*/, /\{:rollcall, path.*?\}/.exec(page)[0])
  await replaceIn(join(app, 'lib/shop/application.ex'), /# \{Shop.Worker.*/, blocks(page, 'elixir')[0])
  // Older versions of Mix cannot compile one project three times at once.
  await shell('mix compile', app)

  const variables = blockWith('export ').replace('…', /ROLLCALL_TOKEN=(\S+)/.exec(printed)[1])
  const names = ['one', 'three', 'two']
  const services = ports.map((each) => type(variables + blockWith('service.mjs').replace('3001', String(each))))
  const nodes = names.map((name) => type(variables + blockWith('iex ').replace('one', name)))
  for (const [index, service] of services.entries()) {
    const others = ports.toSpliced(index, 1).map((each) => `'service-${each}@localhost'`)
    await service.says(new RegExp(others.toSorted().join(', ')))
  }
  for (const [index, node] of nodes.entries()) {
    const others = names.toSpliced(index, 1).map((name) => `${name}@127.0.0.1`)
    await node.says(new RegExp(`peers \\[${others.join()}\\]`))
  }
  const check = () => shell(variables + blockWith('rollcall status'), join(app, 'rollcall-serve'))
  const isConnected = async () => (await check()).match(/^(web|services): connected/gm)?.length === 2
  await until('both topologies to be connected', isConnected, { intervalMs: 2_000 })

  await Promise.all([services[0].kill(), nodes[0].kill()])
  let report = ''
  async function namesBoth() {
    report = await check().catch((error) => error.message)
    // Only a service that listens can be confirmed as crashed. Any other has to expire.
    return report.includes(`Crashed: service-${ports[0]}@localhost`) && /web: degraded\n.*one@127\.0\.0\.1/.test(report)
  }
  await until('the status to name both', namesBoth, { intervalMs: 2_000, hint: () => report })
})
