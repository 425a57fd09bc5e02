import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { missingPrograms } from './programs.ts'

/** The certificates that a server can have: one for 127.0.0.1, one that has expired, and one for another host. */
export type ServerCertificate = 'good' | 'expired' | 'elsewhere'

/** The files of the certificates. Both CAs have the same name, but only `ca` signed the others. */
export interface CertificateFiles {
  readonly ca: string
  readonly otherCa: string
  readonly key: string
  readonly certificates: Readonly<Record<ServerCertificate, string>>
}

/** Whether to skip a test with TLS: false, or what to install. */
export const withoutTls = missingPrograms('openssl')

let made: CertificateFiles | undefined

/** Makes the certificates once for each process, in a directory that goes with it. */
export function certificateFiles(): CertificateFiles {
  made ??= makeFiles()
  return made
}

/** An https:// server on the loopback, for one test. It counts the requests that it gets. */
export async function serveTls(
  t: TestContext,
  certificate: ServerCertificate,
  handle: RequestListener,
): Promise<{ readonly url: string; readonly asked: () => number }> {
  const { key, certificates } = certificateFiles()
  let asked = 0
  const identity = { key: readFileSync(key), cert: readFileSync(certificates[certificate]) }
  const server = createServer(identity, (request, response) => {
    asked++
    handle(request, response)
  })
  const { promise: listening, resolve } = Promise.withResolvers<void>()
  server.listen(0, '127.0.0.1', resolve)
  await listening
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, asked: () => asked }
}

const CA_CONFIG = `[ca]
default_ca = test
[test]
certificate = ca.pem
private_key = ca.key
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = any
[any]
commonName = supplied
`

function makeFiles(): CertificateFiles {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-tls-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  const openssl = (...args: string[]) => execFileSync('openssl', args, { cwd: directory, stdio: 'pipe' })
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
  for (const ca of ['ca', 'other']) {
    openssl('req', '-x509', ...newKey, '-keyout', `${ca}.key`, '-out', `${ca}.pem`, '-subj', '/CN=test', '-days', '2')
  }
  openssl('req', ...newKey, '-keyout', 'server.key', '-out', 'server.csr', '-subj', '/CN=server')

  // Only `openssl ca` takes dates in the past on every version: 3.0 lacks `x509 -not_after`, and 3.6 refuses negative `-days`.
  writeFileSync(join(directory, 'ca.conf'), CA_CONFIG)
  writeFileSync(join(directory, 'index'), '')

  function sign(name: ServerCertificate, host: string, validity = ['-days', '2']): string {
    writeFileSync(join(directory, 'extensions'), `subjectAltName=${host}\n`)
    const signed = ['-config', 'ca.conf', '-extfile', 'extensions', ...validity]
    openssl('ca', '-batch', '-notext', '-in', 'server.csr', ...signed, '-out', `${name}.pem`)
    return join(directory, `${name}.pem`)
  }
  return {
    ca: join(directory, 'ca.pem'),
    otherCa: join(directory, 'other.pem'),
    key: join(directory, 'server.key'),
    certificates: {
      good: sign('good', 'IP:127.0.0.1'),
      expired: sign('expired', 'IP:127.0.0.1', ['-startdate', '20200101000000Z', '-enddate', '20200102000000Z']),
      elsewhere: sign('elsewhere', 'DNS:elsewhere.test'),
    },
  }
}
