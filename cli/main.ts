#!/usr/bin/env node
// npm installs the package on an older Node too and only warns. Without this check, the user would see a syntax error of Node.
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (major < 22 || (major === 22 && minor < 18)) {
  process.stderr.write(`[rollcall] expected Node 22.18 or later, got ${process.version}: install a newer Node\n`)
  process.exit(2)
}
const [, script = '', ...args] = process.argv
const { HOME, XDG_CACHE_HOME = HOME && `${HOME}/.cache` } = process.env
// Node keeps its compiled code here for the next start. Its default folder is in /tmp, where other users could place their own code.
if (XDG_CACHE_HOME && !script.endsWith('.ts')) {
  process.getBuiltinModule('node:module').enableCompileCache(`${XDG_CACHE_HOME}/rollcall`)
}
// A pod runs `rollcall leave` in its preStop hook and has little time then, so this command loads only what it needs.
const left = args.includes('leave')
  ? await (await import('./commands/leave-by-agent.ts')).leaveByAgent(args)
  : undefined
process.exitCode = left ?? (await (await import('./program.ts')).main(args))
