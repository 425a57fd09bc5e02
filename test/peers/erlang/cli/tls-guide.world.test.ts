import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import { startMember } from '../../../../beam/member.ts'
import { type BeamConfig, parseConfig } from '../../../../core/config/config.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { startEpmd, startErl } from '../erlang.ts'
import { missingReleases, releases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'

const cookie = 'the cookie of the guide'
const GUIDE = readFileSync(new URL('../../../../docs/guides/tls.md', import.meta.url), 'utf8')

/** The blocks of a language in the guide, for a node on 127.0.0.1 whose files are in `directory`. */
function blocks(language: string, directory: string): string[] {
  const found = GUIDE.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))
  return [...found].map(([, text = '']) => text.replaceAll('/etc/mesh', directory).replaceAll('10.0.0.7', '127.0.0.1'))
}

for (const otp of releases) {
  const options = { skip: missingReleases([otp], 'openssl'), timeout: 300_000 }
  test(`docs/guides/tls.md works as written on OTP ${otp}, including the CA rotation`, options, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'rollcall-guide-'))
    const epmd = await startEpmd()
    t.after(async () => {
      await epmd.stop()
      rmSync(directory, { recursive: true })
    })
    const [makeCa, makeCertificate, trustBoth, renew, trustNew, ...others] = blocks('sh', directory)
    assert.deepEqual(others, [])
    const run = (script = '') => execFileSync('sh', ['-euc', script], { cwd: directory, stdio: 'pipe' })
    run(makeCa)
    run(makeCertificate)
    writeFileSync(join(directory, 'ssl.conf'), blocks('erlang', directory).join(''))
    const flags = blocks('text', directory).join('').trim().split(' ')
    const env = { RELEASE_COOKIE: cookie }
    const { distribution } = parseConfig(parse(blocks('yaml', directory).join('')), { file: 'tls.md', env })
    const beam = { ...(distribution as { beam: BeamConfig }).beam, epmd: { port: epmd.port } }
    const { tls } = beam
    assert.ok(tls?.cert && tls.key)

    const start = async (name: string) => {
      const node = await startErl({ name: `${name}@127.0.0.1`, cookie, epmdPort: epmd.port, flags, otp })
      t.after(() => node.kill())
      return node
    }
    const [one, two] = [await start('one'), await start('two')]
    const sidecar = createSidecar(beam, { self: one.node, log: createFakeLog() })
    const member = await startMember({ name: 'js@127.0.0.1', cookie, epmd: beam.epmd, tls })
    t.after(() => Promise.all([sidecar.close(), member.stop()]))

    const { signal } = t
    const connectAnew = async () => {
      // A node checks for changed files every two minutes. Send its timer's message now.
      for (const node of [one, two]) await node.evaluate('ssl_pem_cache_dist ! clear_pem_cache')
      await one.evaluate(`erlang:disconnect_node('${two.node}')`)
      member.disconnect(two.node)
      await until('the sidecar to connect its node', async () => {
        await sidecar.connect(two.node, { signal })
        return (await one.evaluate(`lists:member('${two.node}', nodes())`)) === 'true'
      })
      await until('the JavaScript node to connect', async () => {
        await member.connect(two.node)
        return true
      })
    }
    await connectAnew()
    // These copies are for a JavaScript node that keeps its first certificate.
    for (const file of ['node.pem', 'node.key', 'trusted.pem'])
      copyFileSync(join(directory, file), join(directory, `old-${file}`))
    run(trustBoth)
    await connectAnew()
    copyFileSync(join(directory, 'trusted.pem'), join(directory, 'old-trusted.pem'))
    run(renew)
    await connectAnew()
    const [ca, cert, key] = ['trusted.pem', 'node.pem', 'node.key'].map((file) => join(directory, `old-${file}`))
    assert.ok(ca && cert && key)
    const late = await startMember({ name: 'late@127.0.0.1', cookie, epmd: beam.epmd, tls: { ca, cert, key } })
    t.after(() => late.stop())
    await late.connect(two.node)
    run(trustNew)
    await connectAnew()
    await two.kill()
    await start('two')
    await assert.rejects(late.connect(two.node), { code: 'tls_failed' })
  })
}
