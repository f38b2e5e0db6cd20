import pMap, { pMapStop } from 'p-map'

/**
 * Does the work for each item, for at most `width` at once. After a failure no further item is
 * begun, and the first error is thrown once the running ones have ended.
 */
export async function inParallel<Item>(
  items: Iterable<Item>,
  width: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = []
  // A mapper that rejects would make pMap reject at once, while other work still runs.
  const run = async (item: Item): Promise<typeof pMapStop | undefined> => {
    if (errors.length > 0) return pMapStop
    try {
      await work(item)
    } catch (error) {
      errors.push(error)
    }
    return undefined
  }
  await pMap(items, run, { concurrency: width })
  if (errors.length > 0) throw errors[0]
}
