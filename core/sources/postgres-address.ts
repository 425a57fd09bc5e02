// Parses PostgreSQL connection URLs. A standard URL parser is not enough: they may list several hosts, and generated passwords often contain
// reserved characters that are not percent-encoded.

/** One interpretation of a database URL. The fields are consecutive parts of it, as written. */
export interface PostgresAddress {
  /** `user:password@`, with any characters in it; empty if there is none. */
  readonly credentials: string
  /** `host:port`, several with commas between them. Empty if PGHOST or a parameter has it. */
  readonly hosts: string
  /** The database and the parameters, with `/` and `?` before them. */
  readonly rest: string
}

const HOST = String.raw`(?:\[[^\]\s]*\]|[\p{L}\p{N}._%-]*)(?::\d*)?`
const DATABASE = String.raw`(?:/[^/?#\s]*|/[^?#@\s]*)`
const PARAMETERS = String.raw`\?(?:[a-z]\w+(?:[=&][^#\s]*)?)?`
/** What can follow the credentials. libpq knows no fragment, and the client ignores it. */
const AFTER_CREDENTIALS = new RegExp(`^(${HOST}(?:,${HOST})*)(${DATABASE}?(?:${PARAMETERS})?)(?:#[^@\\s]*)?$`, 'u')
// The value of these parameters may have an @ that is not encoded.
const IN_PARAMETER = /^[^@]*[?&](user|password|host|options|\w*application_name|ssl\w+)=[^&@]*@/

/**
 * Returns every interpretation of a database URL; none if it is invalid. A password may contain an unencoded `@`, `/`, `?` or `#`, so the
 * credentials may end at any `@` that is followed by a valid host and path.
 */
export function interpretationsOf(url: string): readonly PostgresAddress[] {
  const [address, text = ''] = /^(?:postgres(?:ql)?|ecto|postgis):\/\/(.*)$/s.exec(url) ?? []
  const begins = address === undefined ? [] : [0, ...Array.from(text.matchAll(/@/g), ({ index }) => index + 1)]
  const readings = begins.flatMap((begin) => {
    const [, hosts, rest] = AFTER_CREDENTIALS.exec(text.slice(begin)) ?? []
    return hosts === undefined || rest === undefined ? [] : [{ credentials: text.slice(0, begin), hosts, rest }]
  })
  const plain = readings.find(({ rest }) => IN_PARAMETER.test(rest))
  return plain === undefined ? readings : [plain]
}

/** Builds the URL for one host, and encodes the characters in the credentials at which a URL parser would stop. */
export function urlOf({ credentials, rest }: PostgresAddress, host: string): string {
  const encoded = encodePercent(credentials.slice(0, -1)).replace(/[@/?#\s]/g, encodeURIComponent)
  return `postgres://${encoded}${credentials.slice(-1)}${host}${encodePercent(rest)}`
}

/** The parameters of a URL, decoded as the `pg` client does it. */
export function parametersOf({ rest }: PostgresAddress): [name: string, value: string][] {
  const [, query = ''] = /\?(.*)/.exec(encodePercent(rest)) ?? []
  return query.split('&').map((pair) => {
    const [name = '', ...value] = pair.replaceAll('+', ' ').split('=').map(decodeURIComponent)
    return [name, value.join('=')]
  })
}

/** Encodes each `%` that does not start an escape. With such a `%` anywhere, the client would take all others literally. */
function encodePercent(text: string): string {
  // The client decodes `%20` as a space even if another `%` is not an escape.
  const forms = [text, text.replace(/%(?!\d\d)/g, '%25'), text.replaceAll('%', '%25')]
  return forms.find(isDecodable) ?? text
}

function isDecodable(text: string): boolean {
  try {
    decodeURIComponent(text)
    return true
  } catch {
    return false
  }
}
