/**
 * Keeps V8's heap close to what is alive. By default V8 lets the garbage of queries fill 130 MB of
 * young generation and several times the live heap before it collects them, although little of it
 * survives and collecting more often costs next to nothing.
 *
 * The settings apply to the whole process, so a library must not change them.
 */
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

const YOUNG_BYTES_MAX = 8 << 20
/**
 * How much the old generation may grow between two collections of the whole heap. With 20 %, a
 * mesh of 30 takes a fifth longer until all see a new node, and saves 6 MB a node.
 */
const OLD_GROWTH_PERCENT = 40

/**
 * Node cuts small buffers from blocks of 64 KB, and a buffer that lives keeps its whole block. This
 * is the size of a block in Node 22.
 */
const POOL_BYTES = 8 << 10

/** Call it at the start of a process. */
export function boundHeapGrowth(): void {
  Buffer.poolSize = POOL_BYTES
  setFlagsFromString(`--heap-growing-percent=${OLD_GROWTH_PERCENT}`)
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
  const observer = new PerformanceObserver(() => {
    const young = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')
    setGrowth(2 * (young?.space_size ?? 0) <= YOUNG_BYTES_MAX)
  })
  observer.observe({ entryTypes: ['gc'] })
}
