/**
 * Does the work for each item, for at most `width` at once. After a failure no further item is
 * begun, and the first error is thrown once the running ones have ended.
 */
export async function inParallel<Item>(
  items: Iterable<Item>,
  width: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const iterator = items[Symbol.iterator]()
  const errors: unknown[] = []
  const lanes: Array<Promise<void>> = []
  const run = async (first: Item): Promise<void> => {
    try {
      await work(first)
      for (let next; errors.length === 0 && (next = iterator.next()).done !== true;)
        await work(next.value)
    } catch (error) {
      errors.push(error)
    }
  }
  for (let next; lanes.length < width && (next = iterator.next()).done !== true;)
    lanes.push(run(next.value))
  await Promise.all(lanes)
  if (errors.length > 0) throw errors[0]
}
