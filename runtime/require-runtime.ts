import { RollcallError } from '../core/common/error.ts'

/** Throws `usage` on a runtime without ES2024. npm installs the package on Node.js 20, but only the command has shims for it. */
export function requireModernRuntime(entry: string): void {
  if (typeof Promise.withResolvers === 'function') return
  throw new RollcallError('usage', `${entry} needs Node.js 22 or later. On Node.js 20, use the rollcall command.`)
}
