import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Writes a certificate for nodes at 127.0.0.1 into a directory, with its CA and another CA (`other.pem`) if the directory has none. Returns the
 * paths for a dial, and the flags for an `erl` that verifies its peers in both directions. `names` are the hosts in the certificate: OTP 25
 * needs the first of the default ones, and OTP 27 and later the second.
 */
export function makeCertificates(directory: string, names = 'DNS:127.0.0.1,IP:127.0.0.1') {
  const openssl = (...args: string[]) => execFileSync('openssl', args, { cwd: directory, stdio: 'pipe' })
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
  for (const ca of ['ca', 'other'].filter((name) => !existsSync(join(directory, `${name}.pem`)))) {
    openssl('req', '-x509', ...newKey, '-keyout', `${ca}.key`, '-out', `${ca}.pem`, '-subj', `/CN=${ca}`, '-days', '2')
  }
  openssl('req', ...newKey, '-keyout', 'node.key', '-out', 'node.csr', '-subj', '/CN=node')
  writeFileSync(join(directory, 'san'), `subjectAltName=${names}\nbasicConstraints=CA:FALSE\n`)
  const signed = ['-CA', 'ca.pem', '-CAkey', 'ca.key', '-CAcreateserial', '-extfile', 'san', '-days', '2']
  openssl('x509', '-req', '-in', 'node.csr', ...signed, '-out', 'node.pem')
  const file = (name: string) => join(directory, name)
  const tls = { ca: file('ca.pem'), cert: file('node.pem'), key: file('node.key') }
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((path) => JSON.stringify(path))
  const pairs = `{cacertfile, ${ca}}, {certfile, ${cert}}, {keyfile, ${key}}, {verify, verify_peer}`
  writeFileSync(file('ssl.conf'), `[{server, [${pairs}, {fail_if_no_peer_cert, true}]}, {client, [${pairs}]}].`)
  return { tls, flags: ['-proto_dist', 'inet_tls', '-ssl_dist_optfile', file('ssl.conf')] }
}
