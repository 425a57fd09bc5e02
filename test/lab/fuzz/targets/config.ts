import assert from 'node:assert/strict'
import { stringify } from 'yaml'
import { parseYaml } from '../../../../agent/config/yaml.ts'
import { SOURCES } from '../../../../cli/config/sources.ts'
import { type Config, parseConfig } from '../../../../core/config/config.ts'
import { RollcallError } from '../../../../core/common/error.ts'
import { exampleOf } from '../../../support/source-examples.ts'
import type { Target } from '../target.ts'

const file = 'rollcall.yaml'
const MAX_BYTES = 8_192
// In a text that is not YAML, the parser cannot know which part is a secret.
const LITERAL = 'hunter2'
const env = {
  COOKIE: 'Open-Sesame-1',
  EMPTY: '',
  PORT: '9100',
  WORDS: '${COOKIE}',
  YES: 'true',
  NODES: 'a@h, b@h',
  MS: '250ms',
}

const yaml = `# an agent
node: app@10.0.0.5
distribution:
  beam: { mode: member, cookie: "\${COOKIE}", port: "\${PORT}", tls: { ca: a.pem, cert: b.pem, key: c.pem } }
topologies:
  web: &web
    interval: 5s
    sources:
      - dns: { query: [web.internal, b.internal.], types: [SRV], server: "udp://10.0.0.2:53" }
      - static: { nodes: [app@10.0.0.5, { node: app@fd00::1, address: { host: h, port: 1 } }] }
      - none
      - dns: { name: off, query: "\${DNS_CLUSTER_QUERY:-}" }
      - static: { name: more, nodes: "\${NODES}" }
    policy: { disconnect: absent, grace: "\${MS}", budget: "\${BUDGET:-0.5}", minPeers: 1 }
  other: *web
agent: { listen: "127.0.0.1:8788", state: /tmp/x, leaveOnExit: "\${YES}" }
log: { level: debug }
`
const json = JSON.stringify({
  distribution: { exec: { connect: ['join', '{node}'], disconnect: ['part', '{node}'], list: ['ls'] } },
  topologies: {
    web: {
      interval: 'never',
      sources: [
        ...Object.keys(SOURCES).map((kind) => ({ [kind]: exampleOf(kind) })),
        { function: { name: 'token', url: 'https://a.example', token: '${COOKIE}' } },
        {
          http: {
            name: 'header',
            url: 'https://a.example',
            headers: { Authorization: 'Bearer ${COOKIE}' },
            host: '{ip}',
            up: { on: true },
          },
        },
        { kubernetes: { name: 'pods', selector: 'app=web', resource: 'pods' } },
        { postgres: { name: 'hosts', url: 'postgres://app:secret@a,b:5432/app' } },
        { './own.ts': { url: 'x' } },
      ],
    },
  },
  auth: [{ name: 'a', sha256: '0'.repeat(64), topologies: ['web'], verbs: ['read'], nodes: 'app@*' }],
})

/**
 * The config file. An accepted config stays the same when it is written as JSON or as YAML and read again. Every mistake is one `config`
 * error with one line, which contains no secret.
 */
export function configTarget(): Target {
  let accepted = 0
  return {
    seeds: [yaml, json, stringify(JSON.parse(json))],
    words: [
      '&a ',
      '*a',
      '<<: ',
      'x-a: ',
      '\u00a0',
      '\u200b',
      '“',
      '$COOKIE',
      '```\n',
      '!!binary ',
      '? ',
      '- ',
      '\n  ',
      '---\n',
      '"',
      '${COOKIE}',
      '${NODES}',
      '${PORT}',
      '${NONE:-5s}',
      ':-',
      '${EMPTY}',
      '${',
      '5s',
      '1e9h',
      '.inf',
      '|\n',
      `!${LITERAL}`,
      `*${LITERAL}`,
      `"\\U${LITERAL}"`,
    ],
    isJson: true,
    inputs: 1_500,

    run(input) {
      // The YAML parser takes a second for some texts of 64 kB. That is no risk, because the operator writes the file.
      if (input.length > MAX_BYTES) return
      const text = new TextDecoder().decode(input)
      const raw = attempt(() => parseYaml(text, file), LITERAL)
      const config = raw === undefined ? undefined : read(raw)
      if (config === undefined) return
      accepted++
      const asJson = JSON.stringify(raw)
      // YAML has numbers that JSON does not have, and after parsing every key is a string.
      if (/null|e\+/.test(asJson)) return
      for (const other of [asJson, stringify(raw)]) {
        assert.deepEqual(withoutPositions(read(parseYaml(other, file))), withoutPositions(config))
      }
    },

    checkReach() {
      assert.ok(accepted > 0)
    },
  }
}

function read(raw: unknown): Config | undefined {
  return attempt(() => parseConfig(raw, { file, env }))
}

function attempt<T>(work: () => T, secret = env.COOKIE): T | undefined {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    assert.equal(error.code, 'config')
    assert.ok(!error.message.includes('\n') && !error.message.includes(secret), error.message)
    return undefined
  }
}

/** The message of a warning has its line and column, which differ between two notations. */
function withoutPositions(config) {
  return { ...config, warnings: config?.warnings?.map(({ code, path }) => ({ code, path })) }
}
