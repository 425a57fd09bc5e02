import { createHash, randomBytes } from 'node:crypto'

/** A token for a discovery function, and the hash that its config has. */
export interface NewToken {
  readonly token: string
  readonly sha256: string
}

/** Generates a token of 32 random bytes. */
export function newToken(): NewToken {
  const token = randomBytes(32).toString('base64url')
  return { token, sha256: createHash('sha256').update(token).digest('hex') }
}
