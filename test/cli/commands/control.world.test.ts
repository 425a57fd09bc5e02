import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { CLI, runCli, startCli } from '../../support/cli-process.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'
import { directoryWith } from '../set-up.ts'

const BASE = `distribution: { exec: { connect: ["true"], disconnect: ["true"], list: ["true"] } }
topologies: { web: { sources: [none] } }
`

async function setUp(t, more: string) {
  const cwd = await directoryWith(t)
  const edit = (text: string) => writeFile(join(cwd, 'rollcall.yaml'), BASE + text)
  await edit(more)

  async function start(node = 'a@h') {
    const agent = startCli(['agent'], { cwd, env: { RELEASE_NODE: node } })
    t.after(() => agent.child.kill('SIGKILL'))
    await agent.says(/"type":"formed"/)
    return agent
  }

  return { cwd, edit, start, run: (...args: string[]) => runCli(args, { cwd }) }
}

test('commands reach an agent whose node name is only in its own variables', async (t) => {
  const { start, run } = await setUp(t, 'node: ${RELEASE_NODE}\nagent: { state: state.json }')
  await start()
  for (const command of ['status', 'discover', 'pause', 'resume']) {
    const { code, stderr } = await run(command)
    assert.deepEqual([command, code, stderr], [command, 0, ''])
  }
})

test('with the default socket, a command needs the node name only to choose between two agents', async (t) => {
  const { start, run } = await setUp(t, '')
  await start()
  assert.match((await run('pause')).stderr, /^Warning: A restart of the agent ends this pause/)
  await start('b@h')
  const { code, stderr } = await run('resume')
  assert.match(stderr, /a@h.*b@h.*ROLLCALL_NODE/)
  assert.equal(code, 2)
})

test('resume ends the pause of an agent that no longer runs', async (t) => {
  const { start, run } = await setUp(t, 'node: a@h\nagent: { state: state.json }')
  const agent = await start()
  await run('pause')
  agent.child.kill('SIGKILL')
  await agent.ended
  assert.match((await run('plan')).stdout, /^paused/m)
  assert.equal((await run('resume')).code, 0)
  assert.equal((await run('once')).code, 0)
})

test('a reload applies the whole file or nothing, and a comment is not an edit', async (t) => {
  const [old, next] = ['the-old-token-0123', 'the-new-token-0123']
  const agentWith = (token: string, port = 0) => `agent: { listen: "127.0.0.1:${port}", token: ${token} }\n`
  const { edit, start, run } = await setUp(t, agentWith(old))
  const agent = await start()
  const [, url] = await agent.says(/"url":"(.+?)"/)

  async function isAccepted(token: string): Promise<boolean> {
    const headers = { authorization: `Bearer ${token}`, origin: 'http://elsewhere' }
    return (await fetch(`${url}/v1/status`, { headers })).ok
  }

  await edit(`# A comment\n${agentWith(old)}`)
  assert.doesNotMatch((await run('status')).stdout, /differs/)
  for (const [text, cause] of [
    [agentWith(next, 1), /a change of agent.listen needs a restart/],
    [`${agentWith(next)}log: { level: loud }`, /rollcall.yaml, line 4.*log.level.*Nothing was reloaded/],
  ]) {
    await edit(text)
    const { code, stderr } = await run('reload')
    assert.match(stderr, cause)
    assert.deepEqual([code, await isAccepted(old), await isAccepted(next)], [2, true, false])
  }
  await edit(agentWith(next))
  assert.equal((await run('reload')).code, 0)
  assert.deepEqual([await isAccepted(old), await isAccepted(next)], [false, true])
})

test('in a terminal, SIGHUP reloads, and closing the terminal ends the agent', {
  skip: missingPrograms('script'),
}, async (t) => {
  const { cwd } = await setUp(t, 'node: a@h\nagent: { control: control.sock }')
  const command = `echo pid $$; exec '${process.execPath}' '${CLI}' agent`
  const terminal = spawn('script', ['-qfc', command, '/dev/null'], { cwd, env: { ...process.env, SHELL: '/bin/sh' } })
  let screen = ''
  terminal.stdout.on('data', (chunk) => (screen += chunk))
  await until('the agent to start', () => screen.includes('is formed'), { hint: () => screen })
  const pid = Number(/pid (\d+)/.exec(screen)[1])
  const isRunning = () =>
    readFile(`/proc/${pid}/stat`, 'utf8').then(
      (stat) => !stat.includes(') Z '),
      () => false,
    )
  t.after(async () => (await isRunning()) && process.kill(pid, 'SIGKILL'))

  process.kill(pid, 'SIGHUP')
  await until('the reload', () => screen.includes('config reloaded'), { hint: () => screen })
  terminal.kill('SIGKILL')
  await until('the agent to end', async () => !(await isRunning()))
})

test('leave warns if the connections cannot be listed afterwards', async (t) => {
  const { cwd, start, run } = await setUp(t, '')
  const exec = { connect: ['true'], disconnect: ['rm', 'peers'], list: ['cat', 'peers'] }
  const topologies = { web: { sources: [{ static: { nodes: ['b@h'] } }] } }
  await writeFile(join(cwd, 'peers'), 'b@h')
  await writeFile(join(cwd, 'rollcall.yaml'), JSON.stringify({ distribution: { exec }, topologies }))
  await start()
  const { code, stderr } = await run('leave')
  assert.match(stderr, /^Warning: Cannot tell whether a@h is still connected/)
  assert.equal(code, 0)
})

test('plan --connected skips a node that is commented out, and refuses a bullet', async (t) => {
  const { run } = await setUp(t, 'node: a@h')
  const { stdout } = await run('plan', '--connected', 'b@h\r\n#c@h\r\nd@h # new\r\n')
  assert.match(stdout, /assuming connections to b@h,d@h$/m)
  const { code, stderr } = await run('plan', '--connected', 'b@h\n- d@h')
  assert.deepEqual([code, /--connected/.test(stderr)], [2, true], stderr)
})
