import { RollcallError } from '../core/common/error.ts'
import { causeOf } from './socket.ts'

// Alerts about a certificate. OTP also sends 40, handshake_failure, for a certificate that is missing or names another host.
// https://www.rfc-editor.org/rfc/rfc8446#section-6
const CERTIFICATE_ALERTS = new Set([40, 42, 43, 44, 45, 46, 48, 116])

/**
 * The error `tls_failed` for a peer that has refused this node's certificate, if `cause` is its TLS alert. Returns undefined for any
 * other cause. With TLS 1.3 the alert comes after the dialling node has finished its own part.
 */
export function certificateRefused(peer: string, cause: unknown): RollcallError | undefined {
  const [, alert, number] = /alert ([^:]+):.*SSL alert number (\d+)/s.exec(causeOf(cause)) ?? []
  if (alert === undefined || !CERTIFICATE_ALERTS.has(Number(number))) return undefined
  const advice =
    "Check that tls.cert is set, is signed by the peer's CA, and contains this node's host (an IP address both as DNS: and as IP:)."
  const message = `This node's certificate was rejected by ${peer} with the TLS alert "${alert}". ${advice}`
  return new RollcallError('tls_failed', message, { cause })
}
