/**
 * Makes V8 collect the buffers of large results early. They lie outside its heap, and by default V8
 * marks the whole heap for every 30 MB of them: 25 times a second at both ends of a stream, a third
 * of the time. Nearly all die young, and a minor collection frees them within a millisecond. V8
 * starts one only when young objects in its heap require it, so code that creates many buffers
 * reports them here.
 *
 * The setting applies to the whole process, so a library must not change it: nothing happens before
 * `collectBuffersEarly`.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/**
 * Bytes of new buffers between two minor collections. More take that much more memory at both ends
 * of a stream. Beyond some 24 MB V8 collects the whole heap first, and keeps doing so.
 */
const FRESH_BYTES_MAX = 8 << 20

let collect: ((type: 'minor' | 'major') => void) | null = null
let freshBytes = 0

/** Enables the collections. Call it at the start of a process. */
export function collectBuffersEarly(
  collector: (type: 'minor' | 'major') => void = collection(),
): void {
  collect = collector
  freshBytes = 0
}

/** Reports buffers that are soon unused. */
export function buffersMade(bytes: number): void {
  if (collect === null) return
  freshBytes += bytes
  if (freshBytes < FRESH_BYTES_MAX) return
  freshBytes = 0
  collect('minor')
}

/**
 * Returns V8's garbage collector. Also makes V8 count buffers towards the limit of its heap (V8
 * issue 361124432), which later versions always do. A major collection runs in a turn of its own,
 * and returns free pages to the system.
 */
export function collection(): (type: 'minor' | 'major') => void {
  // V8 prints a warning for unknown flags.
  if (process.versions.v8.startsWith('13.6.'))
    setFlagsFromString('--external-memory-accounted-in-global-limit')
  setFlagsFromString('--expose-gc')
  const gc = runInNewContext('gc') as (options: {
    readonly type: 'minor' | 'major'
    readonly execution: 'sync' | 'async'
    readonly flavor?: 'last-resort'
  }) => void
  setFlagsFromString('--no-expose-gc')
  return (type) =>
    gc(
      type === 'minor'
        ? { type, execution: 'sync' }
        : { type, execution: 'async', flavor: 'last-resort' },
    )
}
