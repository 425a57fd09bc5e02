// The publishing steps whose services cannot run locally. test/package/release.world.test.ts has those of npm.
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { createDirectory } from '../support/directory.ts'
import { missingPrograms } from '../support/programs.ts'
import { COMMIT, type Runner, runStep } from './release-steps.ts'

interface Stubs extends Partial<Runner> {
  /** What `gh`, `docker` and `mix` do when the step asks what is published. Every other call succeeds. */
  readonly lookup: string
}

/** Runs a step with stubs, and returns their calls and the step's outputs, one on each line. */
async function callsOf(t: TestContext, step: string, { lookup, ...runner }: Stubs): Promise<string> {
  const cwd = await createDirectory(t, { 'pushed.json': '{ "containerimage.digest": "sha256:1" }' })
  await mkdir(join(cwd, 'clients/erlang/rollcall'), { recursive: true })
  const log = join(cwd, 'calls')
  const stub = `#!/bin/sh
echo "$*" >>${log}
case "$*" in 'api '* | 'release view '* | 'attestation verify '* | 'hex.info '*) ${lookup} ;; esac
`
  for (const program of ['gh', 'docker', 'mix']) await writeFile(join(cwd, program), stub, { mode: 0o755 })
  const env = { PATH: `${cwd}:${process.env.PATH}`, GITHUB_OUTPUT: log, IMAGE: 'image' }
  await runStep(step, { cwd, env, tag: 'v1.2.3', context: { 'secrets.HEX_API_KEY': 'key' }, ...runner })
  return await readFile(log, 'utf8')
}

it('a release stops if its environment is missing or has no reviewers', async (t) => {
  const step = 'Check that a release needs an approval'
  await callsOf(t, step, { lookup: 'echo wait_timer; echo required_reviewers' })
  for (const lookup of ['exit 1', 'echo wait_timer']) {
    await assert.rejects(callsOf(t, step, { lookup }), /failed: Found no required reviewers/)
  }
})

describe('the GitHub release', () => {
  const step = 'Publish the GitHub release'

  it('is a draft until it has its files', async (t) => {
    const calls = await callsOf(t, step, { lookup: 'exit 1' })
    assert.match(calls, /create v1.2.3 --draft .*\nrelease upload .*\nrelease edit .*--draft=false --prerelease=false/)
  })

  it('is a prerelease if the version is one', async (t) => {
    assert.match(await callsOf(t, step, { lookup: 'exit 1', tag: 'v1.2.3-rc.1' }), /--prerelease=true/)
  })

  it('is completed by a rerun', async (t) => {
    const calls = await callsOf(t, step, { lookup: 'echo true' })
    assert.match(calls, /^release view .*\nrelease upload .*--clobber\nrelease edit .*--draft=false/)
  })

  it('does not change once it is published', async (t) => {
    assert.match(await callsOf(t, step, { lookup: 'echo false' }), /^release view .*\n$/)
  })
})

it('the image is pushed unless this commit has a signed one', { skip: missingPrograms('jq') }, async (t) => {
  const step = 'Build and push the image'
  assert.match(await callsOf(t, step, { lookup: 'exit 1' }), /--tag image:1.2.3 --push .*\ndigest=sha256:1\n$/)
  assert.match(await callsOf(t, step, { lookup: 'exit 0' }), new RegExp(`^attestation .* --source-digest ${COMMIT}\n$`))
})

describe('the Erlang client', () => {
  const step = 'Publish to Hex'

  it('is published unless Hex has the version, and a rerun still publishes its docs', async (t) => {
    assert.match(await callsOf(t, step, { lookup: 'exit 1' }), /^hex.publish package --yes\nhex.publish docs/m)
    assert.equal(await callsOf(t, step, { lookup: 'exit 0' }), 'hex.info rollcall 1.2.3\nhex.publish docs --yes\n')
  })

  it('is not published without a key, and the error names the secret', async (t) => {
    await assert.rejects(callsOf(t, step, { lookup: 'exit 1', context: {} }), /HEX_API_KEY: is not set/)
  })
})
