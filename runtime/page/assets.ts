import { SCRIPT } from './script.ts'
import { STYLE } from './style.ts'

// Seven nodes, and one of them in the middle of the others.
const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><path d="M16 4 26 10v12L16 28 6 22V10zM16 4v24M26 10 6 22M6 10l20 12" fill="none" stroke="#7a8088" stroke-width="1.5"/><g fill="#3b6fd4"><circle cx="16" cy="4" r="3"/><circle cx="26" cy="10" r="3"/><circle cx="26" cy="22" r="3"/><circle cx="16" cy="28" r="3"/><circle cx="6" cy="22" r="3"/><circle cx="6" cy="10" r="3"/><circle cx="16" cy="16" r="4"/></g></svg>
`

/** The files that a status page loads, by path, with their types. */
export const ASSETS: Readonly<Record<string, { readonly type: string; readonly body: string }>> = {
  '/status.css': { type: 'text/css; charset=utf-8', body: STYLE },
  '/status.js': { type: 'text/javascript; charset=utf-8', body: SCRIPT },
  '/status.svg': { type: 'image/svg+xml', body: ICON },
}
