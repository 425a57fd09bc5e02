import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { startHelpFor } from '../../../cli/doctor/start-help.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { directoryWith } from '../set-up.ts'

const BEAM = { beam: { mode: 'controller', cookie: 'secret' }, env: {}, isLong: true } as const

test('on a dual-stack host, the node is named after one address of the listed family', {
  skip: missingNamespaces(),
}, async (t) => {
  const directory = await directoryWith(t, { hosts: 'fd00::9 web-2\n10.0.0.5 web\nfd00::5 web.test web\n' })
  const hosts = join(directory, 'hosts')
  // The last one is what BusyBox prints.
  for (const printed of ['10.0.0.5 fd00::5', 'fd00::5 10.0.0.5 10.0.0.6', '10.0.0.5']) {
    const names = ['app@10.0.0.1', 'app@fd00::1'].map((listed) => {
      const script = [
        'mount --bind "$0" /etc/hosts',
        `hostname() { if [ "$1" = -i ]; then echo ${printed}; else echo web; fi; }`,
        ...startHelpFor([listed], BEAM).envFile,
        'printf %s "$RELEASE_NODE"',
      ]
      return execFileSync('unshare', ['--mount', 'sh', '-ec', script.join('\n'), hosts], { encoding: 'utf8' })
    })
    assert.deepEqual(names, ['app@10.0.0.5', 'app@fd00::5'], printed)
  }
})
