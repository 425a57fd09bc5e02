import assert from 'node:assert/strict'
import { parse } from 'yaml'
import { composeFiles } from '../../../../cli/init/compose.ts'
import { flyFiles } from '../../../../cli/init/fly.ts'
import { kubernetesFiles } from '../../../../cli/init/kubernetes.ts'
import { findComposeFiles } from '../../../../cli/init/project/compose-file.ts'
import { readFlyApp } from '../../../../cli/init/project/fly-app.ts'
import { readProject } from '../../../../cli/init/project/project.ts'
import type { ProjectFiles } from '../../../../cli/init/project/project-files.ts'
import { findWorkloads } from '../../../../cli/init/project/workload.ts'
import { sourceFiles } from '../../../../cli/init/source-files.ts'
import { choose } from '../../../../cli/init/strategies/choose.ts'
import { strategyNamed } from '../../../../cli/init/strategies/table.ts'
import type { Target } from '../target.ts'

// An input is a file's name, a line break, and its text. The part between two of these is repeated, because only a long file shows quadratic time.
const REPEAT = '§'
const FILE_LENGTH = 300_000
// CPU time, so that other programs do not count. The slowest inputs take two seconds, and a quadratic search of such a file takes minutes.
const BUDGET_MS = 10_000
// Other targets run in other threads of this process.
const cpuUsage = (since?) => process.threadCpuUsage(since)
const ARCHIVE = { tag: '1', file: 'rollcall-1.tgz' }

const TOPOLOGY = 'config :libcluster, topologies: [app: [strategy: Cluster.Strategy.Epmd, config: ['
const DEPLOYMENT =
  'kind: Deployment\nspec:\n  selector:\n    matchLabels: { app: shop }\n  template: { spec: { containers: [{ image: shop }] } }\n'
const SERVICE = 'services:\n  app:\n    image: shop\n'
const OTHER_FILES = { 'app.yaml': DEPLOYMENT, 'mix.exs': 'def project, do: [app: :shop]' }

const elixir = (text: string) => `config/runtime.exs\n${text}`
const WORDS = [
  String.raw`" \" """ ' \' ''' ?" #{ #{} # ~s( ~r/ ~w( ~w[ ~w(], [ ] { } ( , a A.`.split(' '),
  ['\n', ' ', '\r', ':"a@b", ', 'System.get_env("A"', ' || raise ', 'if config_env() == :dev do\n', 'else\n'],
  ['strategy: X, ', '[strategy: X, ', 'Cluster.Strategy.Gossip ', 'use Cluster.Strategy\n', 'alias A.'],
  ['defmodule A ', '{DNSCluster, query: ', 'dns_cluster_query: '],
].flat()

/** A project with one file that has any text. `init` reads it within a time budget, and writes valid YAML. */
export function initTarget(): Target {
  let translated = 0
  return {
    seeds: [
      elixir(`${TOPOLOGY}hosts: [:"a@10.0.0.1"]]]]`),
      ...WORDS.map((word) => elixir(`${TOPOLOGY}hosts: [§${word}§]]]]`)),
      elixir(`${TOPOLOGY}hosts: ["§#{}§`),
      elixir(`${TOPOLOGY}hosts: [:"a@§a.§"]]]]`),
      elixir(`# cluster\n${'[strategy: Cluster.X, '.repeat(100)}§1,§`),
      elixir(`# cluster\n§\n§${'{DNSCluster, query: "a"} '.repeat(100)}`),
      'mix.exs\n§{:libcluster, §',
      'mix.lock\n§\r§',
      'rel/vm.args.eex\n§\n§',
      'rel/env.sh.eex\nRELEASE_NODE=a@$§_IP§!a',
      ...['RELEASE_NODE=', '$(', '${', '<%', ' ', '\\\n', 'erl -name ', 'if ', 'a.sh '].flatMap((word) => [
        `rel/env.sh.eex\nRELEASE_NODE=a@§${word}§`,
        `Dockerfile\nENV §${word}§`,
      ]),
      'Dockerfile\nRUN mix release\nCOPY §a §',
      'Dockerfile\nRUN mix release\nCOPY §--link §',
      'Dockerfile\nRUN mix release\nCOPY §a/§',
      'rebar.config\n§{release, §',
      'mix.exs\napps_path: "apps"\n§defmodule A§',
      `compose.yaml\n${SERVICE}    command: §erl §`,
      `compose.yaml\n${SERVICE}    ports: [§1§]`,
      `compose.yaml\n${SERVICE}    env_file: [§a, §]`,
      'fly.toml\napp = "shop"\n§ §',
      'fly.toml\napp = "shop"\n§[env]\n§',
      `app.yaml\n${DEPLOYMENT}# §matchLabels:§`,
      `app.yaml\n${DEPLOYMENT}# §{{§`,
      `app.yaml\n§${DEPLOYMENT}---\n§`,
      'kustomization.yaml\n§resources: [., app.yaml]\n---\n§',
    ],
    words: [REPEAT, ...WORDS],
    inputs: 100,

    async run(input) {
      const [, file, before, unit, after] = /^(.*)\n?([^§]*)§?([^§]*)§?([^]*)/.exec(Buffer.from(input).toString())
      const text = before + unit.repeat(FILE_LENGTH / Math.max(1, unit.length)) + after
      const files = projectOf({ ...OTHER_FILES, [file]: text })
      const startedAt = cpuUsage()
      const project = await readProject(files, (module) => strategyNamed(module)?.library)
      const used = choose(project.clusterings)
      const context = { files, project, archive: ARCHIVE }
      const outputs = [
        ...(used === undefined ? [] : [sourceFiles(used, [], {})]),
        flyFiles(await readFlyApp(files), context),
        kubernetesFiles(await findWorkloads(files, project), context),
        composeFiles(await findComposeFiles(files, project), context),
      ]
      const { user, system } = cpuUsage(startedAt)
      assert.ok(user + system < BUDGET_MS * 1_000, `${Math.round((user + system) / 1_000)} ms of CPU time`)
      if (used !== undefined) translated++
      for (const [name, written] of outputs.flatMap((output) => Object.entries(output.files))) {
        if (name.endsWith('rollcall.yaml')) assert.equal(parse(written).topologies.app.sources.length, 1)
      }
    },

    checkReach() {
      assert.ok(translated > 0)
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
    skip() {},
    skipped: new Map(),
  }
}
