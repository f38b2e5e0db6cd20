/**
 * Keeps V8's young generation small, and collections of the whole heap rare. By default V8 lets the
 * garbage of queries fill 130 MB of young generation, although collecting it more often costs next
 * to nothing. A collection of the whole heap takes over 100 ms of CPU, which stalls a small host.
 *
 * The settings apply to the whole process, so a library must not change them.
 */
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'
import type { Timer } from '../time/clock.ts'
import { collection } from './buffer-collection.ts'

const YOUNG_BYTES_MAX = 8 << 20
/** The growth of the old generation between two collections of the whole heap. */
const OLD_GROWTH_BYTES = 80 << 20
/** Bounds that growth as a share of what is alive, which is the form that V8 takes. */
const OLD_GROWTH_PERCENT = { min: 40, max: 200 } as const

/**
 * Node cuts small buffers from blocks of 64 KB, and a buffer that lives keeps its whole block. This
 * is the size of a block in Node 22.
 */
const POOL_BYTES = 8 << 10
/** A node loads some of its modules only after it is ready. */
export const SETTLED_AFTER_MS = 5_000

/** Call it at the start of a process. */
export function boundHeapGrowth(): void {
  Buffer.poolSize = POOL_BYTES
  setOldGrowth()
  // V8's memory reducer takes a lightly loaded node for an idle one, and runs every 100 s.
  // --no-memory-reducer has no effect once the process has started.
  setFlagsFromString('--memory-reducer-gc-count=0')
  let mayDouble = true
  // V8 decides at the end of a collection whether the young generation doubles, and reads its limit
  // only at the start of the process. While a node loads its modules, several collections pass
  // before the observer runs, so nothing may grow until then.
  const setGrowth = (canDouble: boolean): void => {
    if (canDouble === mayDouble) return
    mayDouble = canDouble
    setFlagsFromString(`--semi-space-growth-factor=${canDouble ? 2 : 1}`)
  }
  setGrowth(false)
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isMajor)) setOldGrowth()
    const young = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')
    setGrowth(2 * (young?.space_size ?? 0) <= YOUNG_BYTES_MAX)
  })
  observer.observe({ entryTypes: ['gc'] })
}

/**
 * Collects the garbage of the start. Until then V8's limit derives from a half-loaded program, and
 * the first minute of queries would reach it. No collection runs in later pauses, because it would
 * discard the optimized code.
 */
export function collectAfterStart(): Timer {
  const timer = setTimeout(() => collection()('major'), SETTLED_AFTER_MS).unref()
  return { cancel: () => clearTimeout(timer) }
}

function isMajor(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind: number } }
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR
}

/** V8 applies the setting at the end of its next collection of the whole heap. */
function setOldGrowth(): void {
  const { min, max } = OLD_GROWTH_PERCENT
  const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics()
  const percent = Math.round((100 * OLD_GROWTH_BYTES) / (heapBytes + bufferBytes))
  setFlagsFromString(`--heap-growing-percent=${Math.min(max, Math.max(min, percent))}`)
}
