// As many as an agent dials at once.
const CONCURRENCY = 64
// About 1,000 dead nodes take this long, and nobody wants to wait longer.
const DEADLINE_MS = 60_000

/** Runs `work` for each item, 64 at a time. After a minute, the remaining items get the result of `late` instead. Keeps the order. */
export async function forEachNode<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  late: (item: Item) => Result,
): Promise<Result[]> {
  const endsAt = Date.now() + DEADLINE_MS
  const results: Result[] = []
  const queue = items.entries()
  async function take(): Promise<void> {
    // The workers share one iterator, so each takes the next item.
    for (const [index, item] of queue) results[index] = Date.now() > endsAt ? late(item) : await work(item)
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, take))
  return results
}
