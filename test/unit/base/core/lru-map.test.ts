import { describe, expect, it } from 'vitest'
import { LruMap } from '../../../../src/base/core/lru-map.ts'

describe('LRU map', () => {
  it('drops what was not used for longest', () => {
    const map = new LruMap<number>(2)
    map.set('a', 1)
    map.set('b', 2)
    map.get('a')
    map.set('c', 3)
    expect([map.get('a'), map.get('b'), map.get('c'), map.size]).toEqual([1, undefined, 3, 2])
  })

  it('evicts as many entries as a long key needs', () => {
    const map = new LruMap<number>(10, 6)
    for (const key of ['aa', 'bb', 'cc', 'cc']) map.set(key, 1)
    expect(map.size).toBe(3)
    map.set('dddd', 2)
    expect([map.get('cc'), map.get('dddd'), map.size]).toEqual([1, 2, 2])
    map.clear()
    map.set('eeeeee', 3)
    expect(map.get('eeeeee')).toBe(3)
  })
})
