import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { build, type Metafile } from 'esbuild'
import { assertBelowCeiling } from '../../../support/bundle-ceilings.ts'
import { partsOf, WORKER_BUNDLE, workerBytes } from '../../../support/worker-bundle.ts'

describe('the bundle of the worker', () => {
  let metafile: Metafile

  before(async () => {
    ;({ metafile } = await build(WORKER_BUNDLE))
  })

  it('stays below its ceiling', async (t) => {
    assertBelowCeiling(t, 'worker', await workerBytes())
  })

  it('contains the warm-up, health, the registry, its sources and the status page', () => {
    const files = partsOf(metafile).flatMap(([file, size]) => (size > 0 ? file : []))
    const parts = [/warm-up/, /health\//, /durable-object/, /sources\/http/, /sources\/dns\//, /runtime\/page\//]
    for (const part of parts) assert.match(files.join('\n'), part)
  })

  it('contains no code that only other hosts and agents need', () => {
    const elsewhere = [
      /json-schema-|to-json-schema|\/locales\/(?!en\.)/,
      /node-server|@aws-sdk|host-routes\.ts|sources\/portable\.ts|openapi/,
      /stores\/(?!single-writer|long-rows|retry|store\.)/,
      /exchange\.ts|nameservers\.ts|over-sockets\.ts|resolv-conf\.ts|dns\/(source|search)\.ts/,
      /\b(agent|cli)\/|core\/(config\/config|protocol\/documents)\.ts/,
    ]
    const parts = partsOf(metafile)
    const found = parts.filter(([file, size]) => size > 0 && elsewhere.some((pattern) => pattern.test(file)))
    assert.deepEqual(found, [])
    assert.ok(parts.some(([file]) => file.endsWith('dns/edge-source.ts')))
  })

  it('has only the parts that its program imports, in each combination', async () => {
    const imports: readonly [file: string, from: string][] = [
      ['functions/api/registry-app.ts', "{ buildApp } from './api/app.ts'"],
      ['sources/http.ts', "{ createHttpSource } from '../sources/http.ts'"],
      ['sources/dns/edge-source.ts', "{ edgeDnsSource } from '../sources/dns/edge-source.ts'"],
      ['functions/page/status-page.ts', "{ statusPage } from './page/status-page.ts'"],
    ]
    const resolveDir = fileURLToPath(new URL('../../../../functions', import.meta.url))
    for (let combination = 0; combination < 2 ** imports.length; combination++) {
      const chosen = imports.filter((_, index) => combination & (1 << index))
      const contents = ["{ buildReadOnlyApp } from './api/app.ts'", ...chosen.map(([, from]) => from)]
      const stdin = { contents: contents.map((from) => `export ${from}`).join('\n'), resolveDir }
      const { metafile: made } = await build({ ...WORKER_BUNDLE, entryPoints: [], stdin })
      const files = new Set(partsOf(made).flatMap(([file, size]) => (size > 0 ? file : [])))
      assert.ok(files.has('functions/api/app.ts'))
      assert.deepEqual(
        imports.filter(([file]) => files.has(file)),
        chosen,
      )
    }
  })
})
