import assert from 'node:assert/strict'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { once } from '../../../cli/commands/once.ts'
import { temporaryDirectory } from '../../support/cli-process.ts'

test('`once` writes its state to the file of --state, else to that of the config', async (t) => {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const config = join(directory.path, 'rollcall.json')
  const inFolder = (name: string) => join(directory.path, name)
  const topologies = { web: { sources: [{ static: { nodes: ['a@h'] } }] } }
  const exec = { connect: ['true'], disconnect: ['true'], list: ['true'] }
  const agent = { state: inFolder('from-config.json') }
  await writeFile(
    config,
    JSON.stringify({ node: 'a@h', topologies, agent, distribution: { exec }, log: { level: 'silent' } }),
  )
  const files = async () => (await readdir(directory.path)).filter((name) => name.startsWith('from-'))

  await once({ config, state: inFolder('from-flag.json') })
  assert.deepEqual(await files(), ['from-flag.json'])
  await once({ config })
  assert.deepEqual(await files(), ['from-config.json', 'from-flag.json'])
})
