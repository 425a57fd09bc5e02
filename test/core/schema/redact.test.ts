import assert from 'node:assert/strict'
import { test } from 'node:test'
import { excerpt } from '../../../core/common/excerpt.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import { isSecretOption, redact, secretsOf, withoutSecrets } from '../../../core/schema/redact.ts'

test('a string keeps its words, and loses each part of a secret, encoded or in other letters', () => {
  const hide = (text: string) => withoutSecrets(text, ['zebrafish#7/Quagga', 'another-token', 'short'])
  assert.equal(hide('getaddrinfo ENOTFOUND zebrafish'), 'getaddrinfo ENOTFOUND ***')
  assert.equal(hide('no #7/quagga here, and no zebrafish%237%2FQuagga'), 'no *** here, and no ***')
  assert.equal(hide('ZEBRAFISH#7/QUAGGAshort'), '******')
  assert.equal(hide('expected a token, got another: too shor'), 'expected a token, got another: too shor')
  assert.equal(withoutSecrets('the user app', ['app', '']), 'the user app')
})

test('the secrets of a source are its secret options and the passwords in its addresses', () => {
  const secrets = secretsOf({
    url: 'postgres://app:ze@bra%23@h/db?sslpassword=second',
    api: 'https://token-alone@h',
    own: 'postgres://application@h/db',
    token: { url: 'https://h', form: { client_secret: 'third' } },
    tokenFile: '/run/token',
    command: ['/bin/list', '--key=argument-1', 'argument-2', '--all', 'echo a script'],
    timeout: 5,
  })
  const passwords = ['ze@bra%23', 'ze@bra#', 'second', 'second', 'token-alone', 'token-alone']
  assert.deepEqual(secrets, [...passwords, 'third', '--key=argument-1', 'argument-2', 'echo a script'])
})

test('an option is a secret by the nearest key, and the program of a command is not one', () => {
  const of = (path: string) => isSecretOption(path.split('.').map((key) => (/^\d+$/.test(key) ? Number(key) : key)))
  for (const path of [
    'a.password',
    'http.headers.X',
    'http.query.key',
    'registry.url',
    'exec.command.1',
    'exec.list.2',
  ])
    assert.equal(of(path), true, path)
  for (const path of ['token-shop.interval', 'tls.key', 'http.url', 'exec.command.0', 'exec.list.0', 'beam.list.1'])
    assert.equal(of(path), false, path)
})

test('an error of a library loses the secrets in its message, its stack and its causes, and keeps its codes', () => {
  const cause = Object.assign(new Error('no host zebrafish'), { code: 'zebrafish' })
  const error = new TypeError('zebrafish failed', { cause })
  assert.equal(redact(error, ['zebrafish']), error)
  assert.deepEqual([error.message, cause.message, cause.code], ['*** failed', 'no host ***', 'zebrafish'])
  assert.doesNotMatch(`${error.stack}${cause.stack}`, /zebra/)
})

test('an address in a message has no credentials, whatever characters they have', () => {
  for (const credentials of ['me:zebra', 'me:7/zebra', 'me:#zebra?"', 'me:a@zebra']) {
    const address = `https://${credentials}@host/path`
    assert.equal(
      new AnyCodeError('down', `no answer of ${address} now`).message,
      'no answer of https://…@host/path now',
    )
    assert.equal(excerpt(address), '"https://…@host/path"')
  }
})

test('the token of a source is a secret, although its key has no parent', () => {
  assert.deepEqual(secretsOf({ token: 'of-the-source', tokenFile: '/run/token', name: 'web' }), ['of-the-source'])
})

test('the secret parameters of a URL without credentials are secrets, and its other parameters are not', () => {
  const secrets = secretsOf({
    url: 'postgres://h/db?password=first&sslkey=/key.pem',
    api: 'https://h/?page=2&key=second',
  })
  assert.deepEqual([...new Set(secrets)], ['first', 'second'])
})

test('a secret is hidden where a message has quoted it as JSON', () => {
  assert.equal(withoutSecrets(excerpt('no a"b\\c"d"e here'), ['a"b\\c"d"e']), '"no *** here"')
})

test('the fields of a log line lose their secrets at any depth, and keep what programs match on', () => {
  const fields = {
    type: 'zebrafish',
    request: { url: new URL('https://me:pw@h/'), args: ['--zebrafish', 7] },
    get broken() {
      throw new Error('not readable')
    },
  }
  fields.request.again = fields.request
  const { type, request } = redact(fields, ['zebrafish'])
  assert.deepEqual([type, request.url, request.args], ['zebrafish', 'https://…@h/', ['--***', 7]])
  assert.equal(request.again, request)
  assert.equal(fields.request.args[0], '--zebrafish')
})

test('an error that is its own cause is redacted once', () => {
  const error = new Error('no zebrafish')
  error.cause = error
  assert.equal(redact(error, ['zebrafish']).cause.message, 'no ***')
})
