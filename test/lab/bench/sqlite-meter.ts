// Preloaded into `rollcall serve`. At SIGWINCH, it prints how many rows the process has written to SQLite.
import { StatementSync } from 'node:sqlite'

let rows = 0
const all = Reflect.get(StatementSync.prototype, 'all')
StatementSync.prototype.all = function (...values) {
  if (/^(INSERT|DELETE)/.test(this.sourceSQL)) rows++
  return all.apply(this, values)
}
process.on('SIGWINCH', () => console.log(`rows ${rows}`))
