import { describe, expect, it } from 'vitest'
import { parameterValues } from '../../../../src/engines/postgres/parameters.ts'

describe('parameters', () => {
  it('are text, a blob bytes, a date in UTC', () => {
    expect(
      parameterValues([
        null,
        true,
        -0,
        1.5,
        2n ** 70n,
        'x',
        Uint8Array.of(1),
        new Date('2024-01-02T03:04:05.678Z'),
        new Date('-000043-03-15T00:00:00Z'),
      ]),
    ).toEqual([
      null,
      'true',
      '-0',
      '1.5',
      '1180591620717411303424',
      'x',
      Buffer.from([1]),
      '2024-01-02T03:04:05.678Z',
      '0044-03-15T00:00:00.000Z BC',
    ])
  })
})
