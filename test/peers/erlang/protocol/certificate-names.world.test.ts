import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { startEpmd, startErl } from '../erlang.ts'
import { missingReleases, releases } from '../../../support/otp.ts'

const cookie = 'names'

for (const otp of releases) {
  const [wanted, other] = Number(otp) < 27 ? ['DNS', 'IP'] : ['IP', 'DNS']
  const options = { skip: missingReleases([otp], 'openssl'), timeout: 300_000 }
  test(`OTP ${otp} needs ${wanted}: for an address in a certificate, and the agent says so`, options, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'rollcall-names-'))
    const epmd = await startEpmd()
    t.after(async () => {
      await epmd.stop()
      rmSync(directory, { recursive: true })
    })
    const own = makeCertificates(directory)
    const start = async (name: string, { flags }: { flags: string[] }) => {
      const node = await startErl({ name: `${name}@127.0.0.1`, cookie, epmdPort: epmd.port, flags, otp })
      t.after(() => node.kill())
      return node.node
    }
    // A node whose certificate has the address in only one form.
    const startWith = (form: string) => {
      const place = join(directory, form)
      mkdirSync(place)
      for (const file of ['ca.pem', 'ca.key']) copyFileSync(join(directory, file), join(place, file))
      return start(form.toLowerCase(), makeCertificates(place, `${form}:127.0.0.1`))
    }
    const [self, good, bad] = await Promise.all([start('own', own), startWith(wanted), startWith(other)])
    const config = { mode: 'sidecar', cookie, epmd: { port: epmd.port }, tls: own.tls } as const
    const sidecar = createSidecar(config, { self, log: createFakeLog() })
    t.after(() => sidecar.close())
    await sidecar.connect(good, { signal: t.signal })
    await assert.rejects(sidecar.connect(bad, { signal: t.signal }), {
      code: 'connect_refused',
      message: new RegExp(`certificate.* ${wanted}:127\\.0\\.0\\.1`),
    })
  })
}
