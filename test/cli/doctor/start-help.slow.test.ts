import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { startHelpFor } from '../../../cli/doctor/start-help.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { withHostname, withInterfaces } from '../init/machines.ts'

const BEAM = { beam: { mode: 'controller', cookie: 'secret' }, env: {}, isLong: true } as const

test('on a dual-stack host, the node is named after one address of the listed family', {
  skip: missingNamespaces(),
}, async (t) => {
  const [first, ...enter] = [...withInterfaces(['eth0 10.0.0.5/24 fd00::5/64']), ...(await withHostname(t))]
  const names = ['app@10.0.0.1', 'app@fd00::1'].map((listed) => {
    const { envFile, variables } = startHelpFor([listed], BEAM)
    const script = [...envFile, 'printf %s "$RELEASE_NODE"'].join('\n')
    const env = { PATH: process.env.PATH, ERL_FLAGS: variables.ERL_FLAGS }
    return execFileSync(first, [...enter, 'sh', '-ec', script], { env, encoding: 'utf8' })
  })
  assert.deepEqual(names, ['app@10.0.0.5', 'app@fd00::5'])
})
