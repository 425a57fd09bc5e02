import { PATCH_SCRIPT } from './patch-script.ts'

/** The default time between two refreshes, in ms. A node renews about every 10.5 s, so a page costs less than one. */
export const REFRESH_MS = 12_000

/** The script of a status page. It refetches the page while the tab is visible, and patches only what has changed. */
export const SCRIPT = `const EVERY_MS = ${REFRESH_MS}
const TYPING_MS = 150
const TIMEOUT_MS = 15000
const [live, pause] = ['live', 'pause'].map((id) => document.getElementById(id))
// One origin can have several functions, each below its own path.
const TOKEN_KEY = 'rollcall token ' + location.pathname
let token = withStorage((storage) => storage.getItem(TOKEN_KEY)) ?? undefined
let tokenHeader = 'Authorization'
let timer
let isOverdue = false
let seenAt = new Date()
let search = new URLSearchParams(location.search).get('q') ?? ''
// The last page as received. An agent sends the next one as a diff: ranges of this one, and new text.
let last = { version: '', source: '' }
let requests = 0
// What the reader has opened or closed, also while a search hides it.
const chosen = new Map()

async function refresh() {
  clearTimeout(timer)
  const request = ++requests
  let mayRepeat = true
  try {
    const headers = token === undefined ? {} : { [tokenHeader]: 'Bearer ' + token }
    const query = new URLSearchParams({ q: search, have: last.version })
    const response = await fetch('?' + query, { headers, cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) })
    const text = await response.text()
    if (request !== requests) return
    // A proxy has replaced the header.
    if (headers.Authorization && response.headers.has('Rollcall-Token')) {
      tokenHeader = 'Rollcall-Token'
      return void refresh()
    }
    // A wrong token must not be sent again and again.
    mayRepeat = response.status !== 401 && response.status !== 403
    if (!mayRepeat) withStorage((storage) => storage.removeItem(TOKEN_KEY))
    else if (response.ok && token !== undefined) withStorage((storage) => storage.setItem(TOKEN_KEY, token))
    // The host itself has refused the token, so there is no page.
    if (!mayRepeat && text.startsWith('{')) {
      pause.hidden = true
      return show(JSON.parse(text).detail, 'bad')
    }
    const parts = text.startsWith('[') ? JSON.parse(text) : [text]
    const source = parts.map((part) => (typeof part === 'string' ? part : last.source.slice(...part))).join('')
    const next = new DOMParser().parseFromString(source, 'text/html')
    if (next.querySelector('main') === null) throw new Error('no status page')
    last = { version: response.headers.get('Rollcall-Page') ?? '', source }
    adapt(next)
    document.title = next.title
    update(document.querySelector('main'), next.querySelector('main'))
    seenAt = new Date()
    show(!mayRepeat ? '' : isPaused() ? 'Paused at ' + seenAt.toLocaleTimeString() : 'Live')
  } catch {
    if (request !== requests) return
    show('No response since ' + seenAt.toLocaleTimeString(), 'bad')
    document.title = '! no response from ' + location.host
  }
  pause.hidden = !mayRepeat
  if (mayRepeat && !isPaused()) schedule()
}

function schedule() {
  timer = setTimeout(refreshIfVisible, Number(document.querySelector('main').dataset.refreshMs ?? EVERY_MS))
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

function show(text, kind = '') {
  if (live.textContent !== text) live.textContent = text
  live.className = kind
}

function isPaused() {
  return pause.textContent === 'Continue'
}

pause.addEventListener('click', () => {
  const wasPaused = isPaused()
  pause.textContent = wasPaused ? 'Pause' : 'Continue'
  stop()
  if (wasPaused) void refresh()
  else show('Paused at ' + seenAt.toLocaleTimeString())
})
document.addEventListener('visibilitychange', () => {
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
  token = document.getElementById('secret').value.trim()
  void refresh()
})
adapt(document)
if (document.getElementById('token') === null) {
  pause.hidden = false
  show('Live')
  schedule()
} else if (token !== undefined) {
  void refresh()
}

${PATCH_SCRIPT}`
