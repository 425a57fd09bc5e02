// npm run worker-token
// Makes the token of the Worker in wrangler.toml. Its hash goes into .dev.vars, which `wrangler dev` reads, and which
// `wrangler deploy --secrets-file` uploads. The token itself is only printed.
import { existsSync, writeFileSync } from 'node:fs'
import { readTextFile } from '../cli/project/function-project.ts'
import { newToken } from '../cli/project/new-token.ts'
import { printLines } from '../cli/terminal/print.ts'

const FILE = '.dev.vars'
const SECRET = 'ROLLCALL_TOKEN_SHA256'
const ASSIGNMENT = new RegExp(`^\\s*(export\\s+)?${SECRET}\\s*=`)

const lines = existsSync(FILE) ? readTextFile(FILE).trimEnd().split(/\r?\n/) : []
const otherLines = lines.filter((line) => !ASSIGNMENT.test(line))
const { token, sha256 } = newToken()
writeFileSync(FILE, [...otherLines, `${SECRET}=${sha256}`, ''].join('\n'), { mode: 0o600 })

printLines([`Save this token now: ${FILE} has only its hash.`, `  export ROLLCALL_TOKEN=${token}`])
if (otherLines.length < lines.length) {
  printLines(['It replaces the previous token, as soon as you restart or deploy the Worker.'])
}
