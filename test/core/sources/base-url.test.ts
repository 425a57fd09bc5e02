import assert from 'node:assert/strict'
import { it } from 'node:test'
import { topologiesOf } from '../../support/scripted.ts'

const optionsOf = (http: object) => topologiesOf({ web: { sources: [{ http }] } }).web.sources[0].options

it("a URL's scheme may have any letter case, and the rules about TLS still apply", () => {
  assert.equal(optionsOf({ url: 'HTTPS://List.test/Nodes', node: '{node}' }).url, 'https://List.test/Nodes')
  assert.throws(() => optionsOf({ url: 'HTTP://list.test', node: '{node}', caFile: 'ca.pem' }), /https:\/\/ URL/)
})
