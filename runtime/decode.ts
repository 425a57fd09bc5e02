const UTF8 = new TextDecoder()
// A block of PEM (RFC 7468), wherever its line breaks are. An encrypted key has headers, and does not match.
const PEM_BLOCK = /-----BEGIN ([A-Z\d ]+)-----([A-Za-z\d+/=\s]*)-----END \1-----/g

/**
 * Decodes a text file: UTF-8 or UTF-16, with or without a byte order mark, and with any line endings. The result has only
 * `\n`. A byte of another encoding becomes U+FFFD.
 */
export function decodeText(bytes: Uint8Array): string {
  return decoderOf(bytes).decode(bytes).replace(/\r\n?/g, '\n')
}

function decoderOf([first, second]: Uint8Array): typeof UTF8 {
  // Text begins with an ASCII character or with the mark U+FEFF. In UTF-16 one byte of the first is 0, or both are those of the mark.
  if ((first === 0xff && second === 0xfe) || second === 0) return new TextDecoder('utf-16le')
  return (first === 0xfe && second === 0xff) || first === 0 ? new TextDecoder('utf-16be') : UTF8
}

/**
 * Decodes certificates or a key as they are saved and copied: PEM, also indented, quoted, joined without a line break, on one line, or with `\n`
 * for its line breaks, and a certificate in DER, as Windows exports it. OpenSSL would skip such a certificate without an error.
 */
export function decodePem(bytes: Uint8Array): string {
  // A DER SEQUENCE of more than 255 bytes. No text starts with these bytes.
  if (bytes[0] === 0x30 && bytes[1] === 0x82) return pemBlock('CERTIFICATE', Buffer.from(bytes).toString('base64'))
  // A certificate on one line stays untrusted if that line is commented out.
  const text = decodeText(bytes).replace(/^[^\S\n]*(#.*)?/gm, '')
  return text
    .replace(/(\\r)?\\n[^\S\n]*/g, '\n')
    .replace(PEM_BLOCK, (_, label: string, base64: string) => `\n${pemBlock(label, base64.replace(/\s/g, ''))}`)
    .trimStart()
}

function pemBlock(label: string, base64: string): string {
  return `-----BEGIN ${label}-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`
}
