import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'

/** Reads the batches to their end, or until `bytesMax` are held. Returns all of them. */
export async function readAhead(
  batches: AsyncIterable<EngineBatch>,
  bytesMax: number,
): Promise<AsyncIterable<EngineBatch>> {
  const rest = batches[Symbol.asyncIterator]()
  const held: Array<IteratorResult<EngineBatch>> = []
  for (let bytes = 0; bytes < bytesMax;) {
    const step = await rest.next()
    if (step.done === true) break
    held.push(step)
    bytes += step.value.bytes.length
  }
  const all: AsyncIterator<EngineBatch> = {
    next: async () => held.shift() ?? (await rest.next()),
    return: async () => {
      held.length = 0
      return (await rest.return?.()) ?? { done: true, value: undefined }
    },
  }
  return { [Symbol.asyncIterator]: () => all }
}
