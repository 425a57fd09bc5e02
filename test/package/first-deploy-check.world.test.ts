// Runs steps 1 and 2 of the first-deploy check in RELEASING.md. workerd, and Lambda's runtime client with moto, stand
// in for the accounts.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createDirectory } from '../support/directory.ts'
import { blocks, readDocument, sectionOf } from '../support/documents.ts'
import { freePorts } from '../support/free-ports.ts'
import { copyClone } from './clone.ts'
import { missingHost, openAccount, shell } from './cloud-account.ts'
import { start } from './terminal.ts'

const [worker, lambda, tryServices] = blocks(
  sectionOf(await readDocument('RELEASING.md'), 'The first-deploy check'),
  'sh',
)

for (const [host, block] of Object.entries({ worker, lambda })) {
  it(`the first-deploy check starts three services and drains one, on ${host}`, {
    skip: missingHost(host),
  }, async (t) => {
    const [clone, temporary] = [await createDirectory(t), await createDirectory(t)]
    await copyClone(clone)
    const lines = block.trim().split('\n')
    const printed = await shell([...lines.slice(0, -2), 'pwd'].join('\n'), clone, [`TMPDIR=${temporary}`])
    const cwd = printed.trim().split('\n').at(-1)
    const deploy = await openAccount(t, host)
    const [{ url }] = await deploy(lines.slice(-2), cwd)

    const ports = await freePorts(3)
    const script = tryServices.replaceAll(/\b300(\d)\b/g, (_, number) => String(ports[number - 1]))
    const env = { ROLLCALL_URL: url, ROLLCALL_TOKEN: /ROLLCALL_TOKEN=(\S+)/.exec(printed)[1] }
    const { says, output, kill } = start(t, ['bash', '-ec', script], { cwd, env })
    await says(/"Hello from port \d+"/)
    await kill()
    assert.match(output(), /^web: connected/m)
    assert.match(
      output(),
      new RegExp(`${ports[2]}: draining[^]*${ports[0]}: peers \\[${ports[1]}\\][^]*port ${ports[0]}"`),
    )
    assert.equal(output().includes('instead of live'), host === 'lambda', output())
    t.diagnostic(`drain: ${/^real\s+(\S+)/m.exec(output())[1]}`)
  })
}
