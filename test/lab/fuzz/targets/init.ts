import assert from 'node:assert/strict'
import { parse } from 'yaml'
import { composeFiles } from '../../../../cli/init/compose.ts'
import { flyFiles } from '../../../../cli/init/fly.ts'
import { kubernetesFiles } from '../../../../cli/init/kubernetes.ts'
import { readApplication } from '../../../../cli/init/project/application.ts'
import type { ProjectFiles } from '../../../../cli/init/project/project-files.ts'
import { readRelease } from '../../../../cli/init/project/release.ts'
import type { Target } from '../target.ts'

// An input is a file's name, a line break, and its text. The part between two of these is repeated, because only a long file shows quadratic time.
const REPEAT = '§'
const FILE_LENGTH = 300_000
// CPU time, so that other programs do not count. The slowest inputs take two seconds, and a quadratic search of such a file takes minutes.
const BUDGET_MS = 10_000
// Other targets run in other threads of this process.
const cpuUsage = (since?) => process.threadCpuUsage(since)
const ARCHIVE = { tag: '1', file: 'rollcall-1.tgz' }

const OTHER_FILES = { 'mix.exs': 'def project, do: [app: :shop]' }
const SOURCE = { kind: 'dns', options: { query: 'shop.test', basename: 'shop-*' } }
const WORDS = [
  String.raw`" \" """ ' # [ ] { } ( , * @ a A.`.split(' '),
  ['\n', ' ', '\r', 'app: ', 'releases: ', '{:libcluster', 'defmodule A '],
].flat()

/** A project with one file that has any text. `init` reads it within a time budget, and writes valid YAML. */
export function initTarget(): Target {
  let named = 0
  return {
    seeds: [
      ...WORDS.map((word) => `mix.exs\ndef project, do: [§${word}§]`),
      'rel/vm.args.eex\n§\n§',
      'rel/env.sh.eex\nRELEASE_NODE=a@$§_IP§!a',
      ...['RELEASE_NODE=', '$(', '${', '<%', ' ', '\\\n', 'erl -name ', 'node_basename=', '. '].flatMap((word) => [
        `rel/env.sh.eex\nRELEASE_NODE=a@§${word}§`,
        `rel/env.sh.eex\nRELEASE_NODE=§${word}§`,
        `Dockerfile\nENV §${word}§`,
      ]),
      'Dockerfile\nRUN mix release\nCOPY §a §',
      'Dockerfile\nRUN mix release\nCOPY §--link §',
      'Dockerfile\nRUN mix release\nCOPY §a/§',
      'rebar.config\n§{release, §',
      'mix.exs\napps_path: "apps"\n§defmodule A§',
      'rebar.config\n§,\n§',
      'rebar.config\n[§\n§',
      'rel/env.sh.eex\n§RELEASE_NODE=a$b@c\n§',
      'fly.toml\napp = "shop"\n§ §',
      'fly.toml\napp = "shop"\n§[env]\n§',
    ],
    words: [REPEAT, ...WORDS],
    inputs: 100,

    async run(input) {
      const [, file, before, unit, after] = /^(.*)\n?([^§]*)§?([^§]*)§?([^]*)/.exec(Buffer.from(input).toString())
      const text = before + unit.repeat(FILE_LENGTH / Math.max(1, unit.length)) + after
      const files = projectOf({ ...OTHER_FILES, [file]: text })
      const startedAt = cpuUsage()
      const project = readApplication(files)
      const release = readRelease(files, project)
      const context = { files, project, release, flag: 'shop', names: 'long', pack: async () => ARCHIVE }
      const outputs = await Promise.all([
        flyFiles({ ...context, sources: [] }).catch((error) => {
          assert.match(error.message, /invalid TOML/)
          return { files: {} }
        }),
        kubernetesFiles({ ...context, sources: [SOURCE] }),
        composeFiles({ ...context, sources: [], services: ['web'] }),
      ])
      const { user, system } = cpuUsage(startedAt)
      assert.ok(user + system < BUDGET_MS * 1_000, `${Math.round((user + system) / 1_000)} ms of CPU time`)
      if (release.nodes.length > 0) named++
      for (const [name, written] of outputs.flatMap((output) => Object.entries(output.files))) {
        if (name.endsWith('rollcall.yaml')) assert.equal(parse(written).topologies.app.sources.length, 1)
      }
    },

    checkReach() {
      assert.ok(named > 0)
    },
  }
}

function projectOf(texts: Readonly<Record<string, string>>): ProjectFiles {
  const all = Object.entries(texts).map(([file, text]) => ({ file, text }))
  return {
    names: (directory) => (directory === '' ? Object.keys(texts) : []),
    find: (directory, name) =>
      all.filter(({ file }) => file.startsWith(directory) && name.test(file.slice(directory.length))),
    read: (path) => all.filter(({ file }) => file === path),
    skipped: new Map(),
  }
}
