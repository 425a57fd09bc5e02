import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build, type Metafile } from 'esbuild'
import { ownParts, PARTS, partsOf, sizesOf, WORKER_BUNDLE } from '../../support/worker-bundle.ts'

describe('the bundle of the worker', () => {
  let metafile: Metafile

  before(async () => {
    ;({ metafile } = await build(WORKER_BUNDLE))
  })

  for (const part of PARTS) {
    it(`holds at most ${part.atMost} bytes for ${part.name}, the libraries not counted`, () => {
      const { bytes = 0, files } = sizesOf(metafile).find((size) => size.part === part) ?? {}
      assert.ok(bytes > 0 && bytes <= part.atMost, `${bytes} bytes in ${files?.join(', ')}`)
    })
  }

  it('costs at most 54 KiB of compressed upload for rollcall itself', async () => {
    const { outputFiles } = await build({ ...WORKER_BUNDLE, packages: 'external' })
    const bytes = gzipSync(outputFiles[0]?.contents ?? '').length
    assert.ok(bytes > 1024 && bytes <= 54 * 1024, `${bytes} bytes`)
  })

  it('contains no code that only other hosts and agents need', () => {
    const elsewhere = [
      /json-schema-|to-json-schema|\/locales\/(?!en\.)/,
      /node-server|@aws-sdk|host-routes\.ts|sources\/portable\.ts|openapi/,
      /stores\/(?!durable-object)/,
      /exchange\.ts|nameservers\.ts|over-sockets\.ts|resolv-conf\.ts|dns\/(source|search)\.ts/,
      /\b(agent|cli)\/|core\/(config\/config|api\/documents)\.ts/,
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
      ['functions/routes/status-page.ts', "{ statusPage } from './routes/status-page.ts'"],
    ]
    const resolveDir = fileURLToPath(new URL('../../../functions', import.meta.url))
    for (let combination = 0; combination < 2 ** imports.length; combination++) {
      const chosen = imports.filter((_, index) => combination & (1 << index))
      const contents = ["{ buildReadOnlyApp } from './api/app.ts'", ...chosen.map(([, from]) => from)]
      const stdin = { contents: contents.map((from) => `export ${from}`).join('\n'), resolveDir }
      const { metafile: made } = await build({ ...WORKER_BUNDLE, entryPoints: [], stdin })
      const bytes = ownParts(partsOf(made)).reduce((sum, [, size]) => sum + size, 0)
      if (chosen.length === 0)
        assert.ok(bytes > 1024 && bytes <= 75.5 * 1024, `${bytes} bytes for members, plan and health`)
      const files = new Set(partsOf(made).flatMap(([file, size]) => (size > 0 ? file : [])))
      assert.ok(files.has('functions/api/app.ts'))
      assert.deepEqual(
        imports.filter(([file]) => files.has(file)),
        chosen,
      )
    }
  })
})
