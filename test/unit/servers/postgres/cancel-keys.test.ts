import { describe, expect, it } from 'vitest'
import { CancelKeys } from '../../../../src/servers/postgres/cancel-keys.ts'

describe('a key to cancel queries', () => {
  it('is as long as the protocol of the client allows', () => {
    const keys = new CancelKeys('here')
    expect(keys.add(0, () => Promise.resolve()).key).toHaveLength(4)
    expect(keys.add(2, () => Promise.resolve()).key).toHaveLength(32)
  })

  it('cancels its session, and no other', () => {
    const keys = new CancelKeys('here')
    const cancelled: string[] = []
    const one = keys.add(0, () => Promise.resolve(void cancelled.push('one')))
    const other = keys.add(2, () => Promise.resolve(void cancelled.push('other')))
    expect(keys.cancel({ ...one, key: other.key })).toBeNull()
    expect(keys.cancel({ ...one, key: Buffer.alloc(0) })).toBeNull()
    expect(keys.cancel({ ...one, processId: 0 })).toBeNull()
    expect(cancelled).toEqual([])
    expect(keys.cancel(other)).not.toBeNull()
    expect(cancelled).toEqual(['other'])
    keys.delete(one.processId)
    expect(keys.cancel(one)).toBeNull()
  })
})
