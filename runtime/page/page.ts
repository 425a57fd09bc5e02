// The frame that the status pages of the agent and of the discovery function share. Pages are rendered on the server with `html`, which escapes all
// outside text. The script in script.ts refetches the page and patches the DOM.
import { type Html, html, sourceOf } from './html.ts'

/** What a status page shows. */
export interface PageContent {
  readonly title: string
  readonly content: Html
  /** The links at the end of the page, by their text. Relative ones also work behind a proxy that adds a path. */
  readonly links: Readonly<Record<string, string>>
  /** The time between two refreshes, in ms. @default REFRESH_MS of script.ts */
  readonly refreshMs?: number | undefined
}

// The page loads its style, its script, its icon and its updates from its own origin, and nothing else.
const POLICY =
  "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

/** The headers of a status page. */
export const PAGE_HEADERS = {
  'Content-Type': 'text/html; charset=utf-8',
  'Content-Security-Policy': POLICY,
  'X-Content-Type-Options': 'nosniff',
  'Referrer-Policy': 'no-referrer',
  'Cache-Control': 'no-store',
}

/**
 * Creates a status page. The files that it loads are in assets.ts. The script blocks rendering, so that it can hide the
 * token form before a reader who has a token sees it.
 */
export function renderPage({ title, content, links, refreshMs }: PageContent): string {
  const anchors = Object.entries(links).map(([text, path]) => html`<a href="${path}">${text}</a>`)
  return sourceOf(html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${title}</title>
<link rel="icon" href="status.svg">
<link rel="stylesheet" href="status.css">
<script type="module" src="status.js" blocking="render"></script>
<header><b>rollcall</b><span id="live" role="status"></span><button id="pause" hidden>Pause</button><button id="forget" hidden>Forget token</button></header>
<p id="notice" role="alert"></p>
<main id="rollcall"${refreshMs !== undefined && html` data-refresh-ms="${refreshMs}"`}>${content}</main>
<footer>${anchors}</footer>
</html>`)
}

/**
 * Asks for the token that `wanted` describes. The script of the page sends it, and keeps it in the tab's session
 * storage. `refusal` says why an earlier one was refused.
 */
export function tokenForm(wanted: Html, refusal: string | undefined): Html {
  return html`<form id="token"><h1>This page needs a token</h1>
<p>${wanted}</p>
<p id="refusal" class="bad" role="alert">${refusal}</p>
<label for="secret">Token</label>
<input id="secret" type="password" autocomplete="off" required>
<button>Show the status</button>
<p class="soft">This tab keeps the token until you close it or choose Forget token.</p></form>`
}
