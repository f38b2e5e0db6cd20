import { LRUCache } from 'lru-cache'

export type Cache<Value extends object | boolean | number | string> = LRUCache<string, Value>

/**
 * Creates a cache that evicts the least recently used entry. It grows as it fills: with the option
 * `max`, lru-cache would allocate all places at once.
 * @param keyCharactersMax bounds the total length of the keys, for caches whose keys are large
 */
export function createCache<Value extends object | boolean | number | string>(
  entriesMax: number,
  keyCharactersMax?: number,
): Cache<Value> {
  if (keyCharactersMax === undefined)
    return new LRUCache({ maxSize: entriesMax, sizeCalculation: () => 1 })
  const share = Math.ceil(keyCharactersMax / entriesMax)
  return new LRUCache({
    maxSize: keyCharactersMax,
    sizeCalculation: (_value, key) => Math.max(share, key.length),
  })
}
