import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { temporaryDirectory } from '../support/cli-process.ts'
import { freePort } from '../support/free-ports.ts'
import { until } from '../support/until.ts'
import { pack } from './installed.ts'
import { createProject, initWorker, missingManagers, PACKAGE_MANAGERS, type Project } from './package-managers.ts'

const CONFIG = 'auth: local\ntopologies: { web: { sources: [{ static: { nodes: [app@127.0.0.1] } }] } }'

const top = await temporaryDirectory()
after(() => top.remove())

/** Runs `rollcall serve`, and returns its list of members. */
async function serveMembers({ directory, variables }: Project, rollcall: string): Promise<string> {
  await writeFile(join(directory, 'rollcall.yaml'), CONFIG)
  const port = await freePort()
  const args = [...variables, ...rollcall.split(' '), 'serve', '--port', String(port)]
  // It gets a process group, because not every package manager forwards signals.
  const child = spawn('env', args, { cwd: directory, detached: true })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  try {
    await until('serve to listen or exit', () => output.includes('listens on') || child.exitCode !== null)
    assert.equal(child.exitCode, null, output)
    const response = await fetch(`http://127.0.0.1:${port}/v1/topologies/web/members`)
    assert.equal(response.status, 200)
    return await response.text()
  } finally {
    if (child.exitCode === null) process.kill(-(child.pid as number), 'SIGKILL')
    await closed
  }
}

describe('the tarball installs without scripts, repacks itself and serves', { skip: missingManagers() }, () => {
  let tarball: string
  before(async () => {
    tarball = (await pack()).tarball
  })

  for (const manager of PACKAGE_MANAGERS) {
    it(`with ${manager.name}`, async (t) => {
      const project = await createProject(t, manager)
      await cp(tarball, join(project.directory, basename(tarball)))
      await project.shell(`${manager.add} ./rollcall-*.tgz`)
      await initWorker(project, manager.rollcall, tarball)
      assert.match(await serveMembers(project, manager.rollcall), /"app@127\.0\.0\.1"/)
    })
  }
})
