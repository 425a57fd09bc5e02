type Listener = () => void

/** What the agent uses of an `AbortSignal`. */
class LightSignal {
  aborted = false
  reason: unknown
  listeners: Listener[] = []

  addEventListener(_type: 'abort', listener: Listener): void {
    if (!this.listeners.includes(listener)) this.listeners = [...this.listeners, listener]
  }

  removeEventListener(_type: 'abort', listener: Listener): void {
    this.listeners = this.listeners.filter((each) => each !== listener)
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason
  }
}

const ABORTED = new DOMException('This operation was aborted', 'AbortError')

/** An `AbortController` without events. Each round of an agent makes and aborts several, and those of Node take a sixth of the time of a run. */
export class LightController {
  readonly signal = new LightSignal()

  abort(reason: unknown = ABORTED): void {
    const { signal } = this
    if (signal.aborted) return
    signal.aborted = true
    signal.reason = reason
    // A listener may remove a later one.
    for (const listener of signal.listeners) if (signal.listeners.includes(listener)) listener()
  }
}
