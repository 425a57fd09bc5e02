// node scripts/run.js [--without-tools] [NODE_OPTION...] FILE [ARGUMENT...]
// Runs a program of this clone, after installing what it needs. The programs in test/ also need the test libraries,
// and unless they have --without-tools, the large tools such as TypeScript, wrangler and the linter.
import { spawn, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { environment, ROOT, setUp } from './setup.js'

const WITHOUT_TOOLS = '--without-tools'

const args = process.argv.slice(2).filter((arg) => arg !== WITHOUT_TOOLS)
const withTests = args.find((arg) => !arg.startsWith('-')).startsWith('test/')
const withTools = withTests && !process.argv.includes(WITHOUT_TOOLS)
setUp({ withTests, withTools })
const options = { env: environment(), stdio: 'inherit' }

// The code imports these generated files. The tests and wrangler need them to match the current code.
if (withTests || !existsSync(join(ROOT, 'functions/public/openapi.json'))) {
  const { status } = spawnSync(process.execPath, [join(ROOT, 'scripts/public.ts')], options)
  if (status !== 0) process.exit(status ?? 1)
}

const child = spawn(process.execPath, args, options)
for (const signal of ['SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
// A terminal sends Ctrl-C to the child too, and a second SIGINT would skip its graceful shutdown.
process.on('SIGINT', () => process.stdin.isTTY || child.kill('SIGINT'))
child.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal]))
