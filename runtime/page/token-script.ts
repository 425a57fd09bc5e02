/** The part of a status page's script that reads the token form. It defines `takeToken`, and uses no other part. */
export const TOKEN_SCRIPT = `/**
 * Returns the entered token, or shows what is wrong with it. Empties the field, so that a second attempt is not
 * appended to the first, which the reader cannot see.
 */
function takeToken() {
  const field = document.getElementById('secret')
  const entered = field.value.trim()
  field.value = ''
  field.focus()
  const mistake = describeMistake(entered)
  document.getElementById('refusal').textContent = mistake
  return mistake === '' ? entered : undefined
}

/** A token is printable ASCII. fetch rejects most other characters in a header, which would look like an outage. */
function describeMistake(entered) {
  const index = entered.search(/[^!-~]/)
  if (index === -1) return ''
  const code = 'U+' + entered.codePointAt(index).toString(16).toUpperCase().padStart(4, '0')
  const advice = 'Copy it again, without quotes, spaces or invisible characters.'
  return 'The token has an invalid character (' + code + ') at position ' + (index + 1) + '. ' + advice
}
`
