import { background } from '../../../base/background.ts'
import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'
import { cancelledError } from '../../engine-errors.ts'
import { BatchFile, type StoredBatch } from './batch-file.ts'

/** A result keeps this many bytes in memory, and the rest in a temporary file. */
const MEMORY_BYTES_MAX = 16 << 20

/** Reads the batches to their end, as far as there is room for them. Returns all of them. */
export async function readAhead(
  batches: AsyncIterable<EngineBatch>,
  signal: AbortSignal,
): Promise<AsyncIterable<EngineBatch>> {
  const rest = batches[Symbol.asyncIterator]()
  const held: Array<EngineBatch | StoredBatch> = []
  const file = new BatchFile()
  const close = (): void => {
    signal.removeEventListener('abort', close)
    background(file.close())
  }
  let bytes = 0
  try {
    for (let step = await rest.next(); step.done !== true; step = await rest.next()) {
      const batch = step.value
      bytes += batch.bytes.length
      const kept = bytes > MEMORY_BYTES_MAX ? await file.add(batch).catch(() => null) : batch
      held.push(kept ?? batch)
      // Without room for the file, the rest waits at the server.
      if (kept === null) break
    }
  } catch (error) {
    close()
    throw error
  }
  if (signal.aborted) close()
  else if (bytes > MEMORY_BYTES_MAX) signal.addEventListener('abort', close)
  const all: AsyncIterator<EngineBatch> = {
    next: async () => {
      const kept = held.shift()
      if (typeof kept === 'object') return { done: false, value: kept }
      if (kept === undefined) {
        close()
        return await rest.next()
      }
      if (signal.aborted) throw cancelledError()
      return { done: false, value: await kept() }
    },
    return: async () => {
      held.length = 0
      close()
      return (await rest.return?.()) ?? { done: true, value: undefined }
    },
  }
  return { [Symbol.asyncIterator]: () => all }
}
