// A test file that is started with this module records its time. The files in test/units/ record those that they load.
import { relative } from 'node:path'
import { cpuSeconds, recordTime } from './times.ts'

const name = relative('.', process.argv[1] ?? '.')

if (name.endsWith('.test.ts') && !name.startsWith('test/units/')) {
  process.on('exit', () => recordTime({ name, elapsed: process.uptime(), cpu: cpuSeconds() }))
}
