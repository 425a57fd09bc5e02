// npm runs this after `npm ci`, and before it packs what it has cloned from a git URL.
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { sep } from 'node:path'
import { fail, ROOT, requireSupportedNode } from './setup.js'

// npm sets this variable while it prepares a clone, and deletes the clone afterwards.
const isClone = '_PACOTE_NO_PREPARE_' in process.env

// npm would exit with 0, and leave a link to the deleted clone: https://github.com/npm/cli/issues/8440
if (isClone && process.env.npm_config_global === 'true') {
  fail('npm cannot install rollcall globally from a git URL. Run "npm pack <URL>", then "npm install --global ./rollcall-*.tgz".')
}

// Bun runs this in the installed package, which lacks the build tools. Node.js runs no TypeScript there either.
if (ROOT.split(sep).includes('node_modules')) {
  fail(
    'Cannot build rollcall inside node_modules. ' +
      'Run "npm pack --allow-git=all --ignore-scripts=false <URL>", then install the tarball that it writes.',
  )
}

requireSupportedNode()

// `npm ci --omit=dev` installs no build tools. An existing dist/ can stay, because `npm pack` rebuilds it anyway.
const canBuild = !existsSync('dist') && existsSync('node_modules/esbuild')
execSync(canBuild ? 'npm run build' : 'node scripts/public.ts', { stdio: 'inherit' })
