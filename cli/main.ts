#!/usr/bin/env node
// The entry of the `rollcall` command. It prepares the runtime, and then loads only the code that the given command needs.
// npm installs the package on an older Node.js too and only warns. Without this check, the user would see a syntax error.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`rollcall needs Node.js 26 or later, but this is ${process.version}. Install a newer Node.js.\n`)
  process.exit(2)
}
const [, script = '', ...args] = process.argv
const { HOME, XDG_CACHE_HOME = HOME && `${HOME}/.cache` } = process.env
// Node caches its compiled code here for the next start. Its default directory is in /tmp, where other users could plant their own code.
// Deno has no such cache.
if (XDG_CACHE_HOME && !script.endsWith('.ts')) {
  process.getBuiltinModule('node:module').enableCompileCache?.(`${XDG_CACHE_HOME}/rollcall`)
}
// A pod runs `rollcall leave` in its preStop hook and has little time then, so this command loads only what it needs.
const left = args.includes('leave')
  ? await (await import('./commands/leave-by-agent.ts')).leaveByAgent(args)
  : undefined
if (left === undefined) await (await import('./program.ts')).start(args)
else process.exitCode = left
