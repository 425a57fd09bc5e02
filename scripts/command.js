#!/usr/bin/env node
// The file that package managers link as `rollcall`. They silently skip a link to a missing file, and an install from
// git has no dist/ if install scripts are disabled, so this one is committed.
import { existsSync } from 'node:fs'

if (!existsSync(new URL('../dist/agent/cli.js', import.meta.url))) {
  process.stderr.write(
    'rollcall is not built, probably because it was installed from git without install scripts. ' +
      'Run "npm pack --allow-git=all --ignore-scripts=false <URL>", then install the tarball that it writes.\n',
  )
  process.exit(2)
}

await import('../dist/agent/cli.js')
