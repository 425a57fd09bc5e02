// As many as an agent dials at once.
const AT_ONCE = 64
// A mesh of some 1,000 dead nodes takes this long. A person does not wait longer.
const TOTAL_MS = 60_000

/** Runs `work` for each item, 64 at a time. After a minute, the items that are left get `late` instead. Keeps their order. */
export async function forEachNode<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  late: (item: Item) => Result,
): Promise<Result[]> {
  const endsAt = Date.now() + TOTAL_MS
  const results: Result[] = []
  const queue = items.entries()
  async function take(): Promise<void> {
    // The workers share one iterator, so each takes the next item.
    for (const [index, item] of queue) results[index] = Date.now() > endsAt ? late(item) : await work(item)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, take))
  return results
}
