import {
  bytes,
  completeOptions,
  count,
  duration,
  HOUR_MS,
} from '../../../base/options/core/ranges.ts'

export const CACHE_OPTIONS = {
  bytesMax: bytes(
    0,
    [0, 1e12],
    'Memory for cached results; 0KB turns the cache off. Set it when clients repeat the same reads. Results that are still being read take up to as much again.',
  ),
  entryBytesMax: bytes(1 << 20, [1, 2 ** 32], 'Largest result that is cached.'),
  entriesMax: count(10_000, [1, 1_000_000], 'Maximum number of cached results.'),
  ageMsMax: duration(
    10_000,
    [1, 24 * HOUR_MS],
    'Longest time that a cached result is served. Writes through this node, and changes that PostgreSQL and DuckDB report, drop it sooner. Lower it if data changes unseen, behind a foreign table or in a custom engine.',
  ),
}

export type CacheOptions = { readonly [Name in keyof typeof CACHE_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseCacheOptions(input: Readonly<Partial<CacheOptions>> = {}): CacheOptions {
  return completeOptions('cache', CACHE_OPTIONS, input)
}
