import { describe, expect, it } from 'vitest'
import {
  laterPosition,
  parseLsn,
  readPosition,
  writePosition,
} from '../../../../src/query-protocol/core/position.ts'

describe('positions as text', () => {
  it('are read and written', () => {
    const text = '7456123987456123987/3/16/B374D848'
    expect(readPosition(text)).toEqual({
      system: '7456123987456123987',
      timeline: 3,
      lsn: 0x16_b374_d848n,
    })
    expect(writePosition({ system: '7', timeline: 1, lsn: 0xabn })).toBe('7/1/0/AB')
  })

  it.each(['', '7', '7/1', '7/1/0', 'x/1/0/1', '7/1/0/1/2', '7/1/0/123456789', ' 7/1/0/1'])(
    'reject %j',
    (text) => {
      expect(readPosition(text)).toBeNull()
    },
  )

  it('contain an LSN as PostgreSQL prints it', () => {
    expect(parseLsn('1/0')).toBe(1n << 32n)
    expect(parseLsn('')).toBeNull()
  })
})

describe('the later of two positions', () => {
  it.each([
    ['the higher LSN', '7/1/0/FF', '7/1/1/0', '7/1/1/0'],
    ['also when the answers arrive in another order', '7/1/1/0', '7/1/0/FF', '7/1/1/0'],
    ['the newer timeline, whatever its LSN', '7/2/0/1', '7/1/9/0', '7/2/0/1'],
    ['the learned one of another system', '7/2/0/1', '8/1/0/1', '8/1/0/1'],
    ['the known one if the other is garbled', '7/2/0/1', 'x', '7/2/0/1'],
    ['the first one', '', '7/1/0/1', '7/1/0/1'],
  ])('is %s', (_, known, learned, kept) => {
    expect(laterPosition(known, learned)).toBe(kept)
  })
})
