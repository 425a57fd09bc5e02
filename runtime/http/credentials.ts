/** Encodes the user and the password of a URL for HTTP Basic authentication (RFC 7617). Undefined if the URL has neither. */
export function basicCredentials({ username, password }: URL): string | undefined {
  if (username + password === '') return undefined
  // Each `%` with two digits is one byte, which need not be UTF-8. A password may also have a `%` of its own.
  return btoa(`${username}:${password}`.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16))))
}
