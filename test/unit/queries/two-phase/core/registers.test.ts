import { describe, expect, it } from 'vitest'
import { readName, writeName } from '../../../../../src/queries/two-phase/core/prepared-names.ts'
import {
  FREE_MS_MAX,
  RegisterPool,
} from '../../../../../src/queries/two-phase/core/register-pool.ts'
import {
  abortMarker,
  coordinatorOf,
  judge,
  outcomeOf,
  readMarker,
  transactionId,
  writeMarker,
} from '../../../../../src/queries/two-phase/core/registers.ts'

const register = { decider: 'site', identity: 'one', key: 'peer.abc', version: 5 }

it('fits the longest name into the 199 bytes of PostgreSQL', () => {
  const key = `${'P'.repeat(54)}.${'0'.repeat(12)}`
  const version = Number.MAX_SAFE_INTEGER
  const longest = {
    mesh: 'f'.repeat(12),
    register: { decider: 'd'.repeat(63), identity: 'e'.repeat(12), key, version },
    branch: 15,
  }
  const name = writeName(longest)
  expect(name.length).toBeLessThan(200)
  expect(readName(name)).toEqual(longest)
  expect([readName(`x${name}`), readName(`${name}x`)]).toEqual([null, null])
})

it('writes markers and names that other versions read', () => {
  const participants = [{ database: 'east', store: 's1' }]
  const marker = { outcome: 'commit', version: 5, participants } as const
  expect(writeMarker(marker)).toBe('commit 5 east=s1')
  expect(readMarker('commit 5 east=s1')).toEqual(marker)
  expect(readMarker('commit 5 east')?.participants).toEqual([{ database: 'east', store: '' }])
  expect([abortMarker(register), readMarker('')]).toEqual(['abort 5', null])
  expect([coordinatorOf(register), transactionId(register)]).toEqual(['peer', 'abc-5'])
})

it.each([
  ['one', 0, 5, 'commit 4', null, null],
  ['one', 0, 6, 'commit 5', 'commit', 'commit'],
  ['two', 0, 6, 'abort 5', 'abort', 'abort'],
  ['one', 0, 7, 'commit 6', 'passed', 'abort'],
  ['one', 5, 0, '', 'passed', 'abort'],
  ['one', 4, 0, '', 'restored', null],
  ['one', 9, 4, '', 'restored', null],
  ['two', 0, 5, '', 'replaced', null],
] as const)(
  'judges site %s with floor %i, version %i and "%s"',
  (identity, floor, version, value, verdict, outcome) => {
    const other = { key: 'other.abc', version: 6, value: 'commit 5' }
    const registers = version === 0 ? [other] : [other, { key: register.key, version, value }]
    expect(judge(register, { identity, floor, registers })).toEqual(verdict && { verdict, version })
    expect(verdict && outcomeOf(verdict)).toBe(outcome)
  },
)

describe('the pool', () => {
  const [older, elsewhere] = [
    { ...register, key: 'peer.old' },
    { ...register, key: 'peer.log', decider: '' },
  ]
  const filled = (): RegisterPool => {
    const pool = new RegisterPool()
    for (const [atMs, one] of [older, register, elsewhere].entries()) pool.release(100 + atMs, one)
    return pool
  }

  it('gives each register of a site once, the newest first', () => {
    const pool = filled()
    expect([1, 2, 3].map(() => pool.take(200, 'site'))).toEqual([register, older, null])
  })

  it('holds a version while it is free or in use', () => {
    const pool = filled()
    expect([register, { ...register, version: 6 }].map((one) => pool.holds(200, one))).toEqual([
      true,
      false,
    ])
    pool.take(200, 'site')
    expect(pool.holds(1e9, register)).toBe(true)
    pool.release(1e9, { ...register, version: 6 })
    expect(pool.holds(1e9, register)).toBe(false)
    pool.drop(pool.take(1e9, 'site') ?? older)
    expect(pool.holds(1e9, { ...register, version: 6 })).toBe(false)
  })

  it('gives up registers that have rested, and those of a site that has refused one', () => {
    const pool = filled()
    expect([older, register].map((one) => pool.holds(100 + FREE_MS_MAX, one))).toEqual([
      false,
      true,
    ])
    expect(filled().take(101 + FREE_MS_MAX, 'site')).toBeNull()
    pool.forget('site')
    expect([pool.take(200, 'site'), pool.take(200, '')]).toEqual([null, elsewhere])
  })
})
