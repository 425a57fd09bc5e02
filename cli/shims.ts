// Adds the parts of ES2024 that rollcall uses and Node.js 20 lacks. Only the command imports this module: a library must not change the
// globals of the program that uses it.

import { getMaxListeners, setMaxListeners } from 'node:events'

function withResolvers<Value>(): PromiseWithResolvers<Value> {
  const resolvers = {} as PromiseWithResolvers<Value>
  resolvers.promise = new Promise((resolve, reject) => Object.assign(resolvers, { resolve, reject }))
  return resolvers
}

function groupIntoMap<Key, Item>(items: Iterable<Item>, keyOf: (item: Item, index: number) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>()
  for (const [index, item] of [...items].entries()) {
    const key = keyOf(item, index)
    const group = groups.get(key) ?? []
    group.push(item)
    groups.set(key, group)
  }
  return groups
}

function groupIntoObject<Item>(items: Iterable<Item>, keyOf: (item: Item, index: number) => PropertyKey): object {
  return Object.setPrototypeOf(Object.fromEntries(groupIntoMap(items, keyOf)), null)
}

function addIfMissing(owner: object, name: string, value: unknown): void {
  if (!(name in owner)) Object.defineProperty(owner, name, { value, writable: true, configurable: true })
}

/** Call this before loading any other module. */
export function installShims(): void {
  addIfMissing(Promise, 'withResolvers', withResolvers)
  addIfMissing(Map, 'groupBy', groupIntoMap)
  addIfMissing(Object, 'groupBy', groupIntoObject)
  // Node.js 20 warns when an AbortSignal has more than ten listeners, which happens with one pending operation for each node.
  if (getMaxListeners(new AbortController().signal) > 0) setMaxListeners(0)
}
