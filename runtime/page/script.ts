import { PATCH_SCRIPT } from './patch-script.ts'
import { TOKEN_SCRIPT } from './token-script.ts'

/** The default time between two refreshes, in ms. A node renews about every 10.5 s, so a page costs less than one. */
export const REFRESH_MS = 12_000

/**
 * The script of a status page. It refetches the page while the tab is visible, and patches only what has changed.
 *
 * Invariant: the page counts as current only if its last refresh succeeded and the next is not overdue. Otherwise it
 * has a notice, and nothing on it is green. One rule thus covers an outage, a pause, a hidden tab and a device's sleep.
 */
export const SCRIPT = `const EVERY_MS = ${REFRESH_MS}
const TYPING_MS = 150
const TIMEOUT_MS = 15000
// A discovery function takes up to 5 s if a source is slow.
const GRACE_MS = 8000
const CHECK_AGE_MS = 1000
const [live, pause, forget, notice] = ['live', 'pause', 'forget', 'notice'].map((id) => document.getElementById(id))
// One origin can have several functions, each below its own path.
const TOKEN_KEY = 'rollcall token ' + location.pathname
let token = withStorage((storage) => storage.getItem(TOKEN_KEY)) ?? undefined
let tokenHeader = 'Authorization'
let timer
let isOverdue = false
let seenAt = Date.now()
let title
// Why the last refresh failed. Empty if it succeeded.
let failure = ''
// A wrong token must not be sent again and again.
let isRefused = asksForToken()
let search = new URLSearchParams(location.search).get('q') ?? ''
// The last page as received. An agent sends the next one as a diff: ranges of this one, and new text.
let last = { version: '', source: '' }
let requests = 0
// What the reader has opened or closed, also while a search hides it.
const chosen = new Map()

async function refresh() {
  stop()
  const request = requests
  const result = await load().catch(() => ({ failure: 'The server does not respond.' }))
  if (request !== requests) return
  failure = result.failure ?? ''
  isRefused = result.isRefused ?? false
  if (isRefused) forgetToken()
  else if (result.ok && token !== undefined) withStorage((storage) => storage.setItem(TOKEN_KEY, token))
  if (result.page !== undefined) showPage(result)
  showState()
  if (!isRefused && !isPaused()) schedule()
}

/** Requests the page. What a proxy sends in its place is a failure, whatever its HTTP status. */
async function load() {
  const base = last
  const headers = token === undefined ? {} : { [tokenHeader]: 'Bearer ' + token }
  const query = new URLSearchParams({ q: search, have: base.version })
  const response = await fetch('?' + query, { headers, cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) })
  const { ok, status } = response
  const text = await response.text()
  // A proxy has replaced the header.
  if (headers.Authorization && response.headers.has('Rollcall-Token')) {
    tokenHeader = 'Rollcall-Token'
    return await load()
  }
  const unexpected = 'The server responded with HTTP ' + status + ', and not with the status page.'
  if (response.headers.get('Content-Type') === 'application/problem+json') {
    const { code, detail = unexpected } = JSON.parse(text)
    // Each further request would expose the token again.
    return { failure: detail, isRefused: code === 'tls_required' }
  }
  const version = response.headers.get('Rollcall-Page') ?? ''
  const parts = version !== '' && text.startsWith('[') ? JSON.parse(text) : [text]
  const source = parts.map((part) => (typeof part === 'string' ? part : base.source.slice(...part))).join('')
  const page = new DOMParser().parseFromString(source, 'text/html')
  if (page.querySelector('main#rollcall') === null) return { failure: unexpected }
  return { page, version, source, ok, isRefused: status === 401 || status === 403 }
}

function showPage({ page, version, source }) {
  last = { version, source }
  seenAt = Date.now()
  adapt(page)
  title = page.title
  update(document.querySelector('main'), page.querySelector('main'))
  document.getElementById('secret')?.focus()
}

/** Shows in the header, the notice, the title and the colours whether the page is current. */
function showState() {
  const isOld = !isRefused && Date.now() - seenAt > intervalMs() + GRACE_MS
  const isOutOfDate = !asksForToken() && (failure !== '' || isOld)
  const sentences = [
    isOutOfDate && 'Out of date: last updated ' + new Date(seenAt).toLocaleString() + '.',
    failure,
    failure !== '' && search !== '' && 'The search is unavailable.',
  ]
  setText(notice, sentences.filter(Boolean).join(' '))
  setText(live, describeActivity(isOutOfDate))
  setText(document.querySelector('title'), isOutOfDate ? '! out of date: rollcall at ' + location.host : title)
  document.body.classList.toggle('out-of-date', isOutOfDate)
  pause.hidden = isRefused || asksForToken()
  forget.hidden = token === undefined
}

function describeActivity(isOutOfDate) {
  if (asksForToken()) return token !== undefined && failure === '' ? 'Loading' : ''
  if (isPaused()) return 'Paused'
  return isRefused || isOutOfDate ? '' : 'Live'
}

function asksForToken() {
  return document.getElementById('token') !== null
}

function forgetToken() {
  token = undefined
  withStorage((storage) => storage.removeItem(TOKEN_KEY))
}

function intervalMs() {
  return Number(document.querySelector('main').dataset.refreshMs ?? EVERY_MS)
}

function schedule() {
  timer = setTimeout(refreshIfVisible, intervalMs())
}

/** A hidden tab postpones its refresh until it is visible, so switching tabs adds no request. */
function refreshIfVisible() {
  isOverdue = document.hidden
  if (!isOverdue) void refresh()
}

/** Uses the storage of this tab. If the browser's settings block that, the token lasts until the page is reloaded. */
function withStorage(use) {
  try {
    return use(sessionStorage)
  } catch (error) {
    if (!(error instanceof DOMException)) throw error
  }
}

/** Stops refreshing, and discards any response in flight. */
function stop() {
  clearTimeout(timer)
  requests++
}

/** Fills in what only the browser knows: the origin and the open lists. */
function adapt(page) {
  page.title = page.title.replace(/ at \\S+$/, ' at ' + location.host)
  for (const part of page.querySelectorAll('.origin')) part.textContent = new URL('.', location).href.slice(0, -1)
  for (const part of page.querySelectorAll('details')) part.open = chosen.get(nameOf(part)) ?? part.open
}

function nameOf(details) {
  return details.closest('section').firstChild.textContent + ' ' + details.dataset.key
}

/** A screen reader would announce the same text again. */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text
}

function isPaused() {
  return pause.textContent === 'Continue'
}

pause.addEventListener('click', () => {
  const wasPaused = isPaused()
  pause.textContent = wasPaused ? 'Pause' : 'Continue'
  stop()
  showState()
  if (wasPaused) void refresh()
})
document.addEventListener('visibilitychange', () => {
  showState()
  if (isOverdue) refreshIfVisible()
})
document.addEventListener('click', ({ target }) => {
  const details = target.closest('summary')?.parentNode
  if (details) chosen.set(nameOf(details), !details.open)
})
document.addEventListener('input', ({ target }) => {
  if (target.id !== 'search') return
  search = target.value
  history.replaceState(null, '', search === '' ? location.pathname : '?' + new URLSearchParams({ q: search }))
  stop()
  timer = setTimeout(refresh, TYPING_MS)
})
document.addEventListener('submit', (event) => {
  event.preventDefault()
  const entered = takeToken()
  if (entered === undefined) return
  token = entered
  void refresh()
})
forget.addEventListener('click', () => {
  stop()
  forgetToken()
  location.reload()
})
adapt(document)
title = document.title
showState()
setInterval(showState, CHECK_AGE_MS)
if (!asksForToken()) {
  schedule()
} else if (token === undefined) {
  // The autofocus attribute would take effect later, and race with the focus that a refresh sets.
  document.getElementById('secret').focus()
} else {
  // A browser sends no token when it loads a page, so the form comes back only if the stored one is refused.
  document.getElementById('token').hidden = true
  void refresh()
}

${TOKEN_SCRIPT}
${PATCH_SCRIPT}`
