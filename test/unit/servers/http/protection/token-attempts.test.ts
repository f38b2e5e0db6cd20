import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import { TokenAttempts } from '../../../../../src/servers/http/protection/token-attempts.ts'
import {
  GUESS_ADDRESSES_MAX,
  GUESS_WINDOW_MS,
  WRONG_GUESSES_MAX,
} from '../../../../../src/servers/listening/guesses.ts'
import { VirtualClock } from '../../../../support/clock.ts'

function setUp() {
  const clock = new VirtualClock()
  const warned: object[] = []
  const reported: string[] = []
  const attempts = new TokenAttempts({
    clock,
    log: {
      warn: (fields) => {
        warned.push(fields)
      },
    },
    observer: {
      handleToken: (outcome) => {
        reported.push(outcome)
      },
    },
  })
  const show = (address: string, isRight: boolean): string => {
    try {
      attempts.judge(address, () => {
        if (!isRight) throw new MeshError('ERR_TOKEN', 'wrong')
      })
      return 'taken'
    } catch (error) {
      const { code, details } = error as MeshError
      return code === 'ERR_TOKEN_THROTTLED' ? `throttled ${details['retryAfterSeconds']}` : code
    }
  }
  const wrong = (address: string, times: number): string[] =>
    Array.from({ length: times }, () => show(address, false))
  return { clock, warned, reported, attempts, show, wrong }
}

describe('wrong tokens', () => {
  it('throttle their address after ten in a minute, even for the right token', () => {
    const { clock, show, wrong, reported } = setUp()
    expect(new Set(wrong('10.0.0.1', WRONG_GUESSES_MAX))).toEqual(new Set(['ERR_TOKEN']))
    clock.advance(20_500)
    expect(wrong('10.0.0.1', 1)).toEqual(['throttled 40'])
    expect(show('10.0.0.1', true)).toBe('throttled 40')
    expect(show('10.0.0.2', true)).toBe('taken')
    expect(reported.filter((outcome) => outcome === 'throttled')).toHaveLength(2)
    clock.advance(GUESS_WINDOW_MS - 20_501)
    expect(show('10.0.0.1', true)).toBe('throttled 1')
    clock.advance(1)
    expect(show('10.0.0.1', true)).toBe('taken')
    expect(wrong('10.0.0.1', 1)).toEqual(['ERR_TOKEN'])
  })

  it("from loopback don't throttle the right token, since a proxy may share the address", () => {
    const { show, wrong, reported } = setUp()
    wrong('127.0.0.1', WRONG_GUESSES_MAX)
    expect(wrong('127.0.0.1', 1)).toEqual(['throttled 60'])
    expect(show('127.0.0.1', true)).toBe('taken')
    expect(reported.at(-1)).toBe('throttled')
  })

  it('count together for a /64 network, and for both forms of an IPv4 address', () => {
    const { show, wrong } = setUp()
    for (let host = 1; host <= WRONG_GUESSES_MAX; host++) wrong(`2001:db8:0:1::${host}`, 1)
    expect(show('2001:db8:0:1:ffff::1%eth0', true)).toBe('throttled 60')
    expect(show('2001:db8::1:0:0:0:1', true)).toBe('throttled 60')
    expect(show('2001:db8:0:2::1', true)).toBe('taken')
    wrong('::ffff:10.0.0.1', WRONG_GUESSES_MAX)
    expect(show('10.0.0.1', true)).toBe('throttled 60')
  })

  it('from too many addresses replace the oldest address', () => {
    const { attempts, show, wrong } = setUp()
    wrong('10.0.0.1', WRONG_GUESSES_MAX)
    for (let i = 1; i < GUESS_ADDRESSES_MAX; i++) wrong(`10.1.${i >> 8}.${i & 255}`, 1)
    expect(attempts.addresses).toBe(GUESS_ADDRESSES_MAX)
    expect(show('10.0.0.1', true)).toBe('throttled 60')
    wrong('10.2.0.1', 1)
    expect(attempts.addresses).toBe(GUESS_ADDRESSES_MAX)
    expect(show('10.0.0.1', true)).toBe('taken')
  })

  it('are logged at once, then once a minute with their number', () => {
    const { clock, warned, wrong } = setUp()
    wrong('10.0.0.1', 3)
    wrong('10.0.0.2', 1)
    expect(warned).toEqual([{ remoteAddress: '10.0.0.1', wrongTokens: 1 }])
    clock.advance(GUESS_WINDOW_MS)
    expect(warned.slice(1)).toEqual([{ remoteAddress: '10.0.0.2', wrongTokens: 3 }])
    clock.advance(10 * GUESS_WINDOW_MS)
    expect(warned).toHaveLength(2)
    wrong('10.0.0.3', 1)
    expect(warned.slice(2)).toEqual([{ remoteAddress: '10.0.0.3', wrongTokens: 1 }])
  })

  it("don't include other errors", () => {
    const { attempts, reported } = setUp()
    expect(() => {
      attempts.judge('10.0.0.1', () => {
        throw new MeshError('ERR_CROSS_SITE', 'elsewhere')
      })
    }).toThrow('elsewhere')
    expect([reported, attempts.addresses]).toEqual([[], 0])
  })
})
