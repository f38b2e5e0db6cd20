import { describe, expect, it } from 'vitest'
import {
  parseMembershipOptions,
  type MembershipOptions,
} from '../../../../../src/mesh/membership/core/options.ts'

describe('membership options', () => {
  it.each(['lan', 'wan', 'local'] as const)(
    'preset %s is within the ranges and frozen',
    (preset) => {
      expect(Object.isFrozen(parseMembershipOptions({}, preset))).toBe(true)
    },
  )

  it('the lan preset has its documented values', () => {
    expect(parseMembershipOptions()).toMatchObject({
      probeIntervalMs: 1000,
      ackTimeoutMs: 500,
      indirectProbes: 3,
      gossipFanout: 3,
      gossipIntervalMs: 200,
    })
  })

  it.each([
    [{ probeIntervalMs: 49 }, 'probeIntervalMs is 49'],
    [{ probeIntervalMs: NaN }, 'probeIntervalMs is NaN'],
    [{ indirectProbes: 1.5 }, 'an integer from 0 to 16'],
    [{ ackTimeoutMs: '500' as unknown as number }, 'ackTimeoutMs is 500; it must be a number'],
    [{ probeIntervalMs: 500, ackTimeoutMs: 500 }, 'must be below membership.probeInterval'],
    [{ ackTimeoutFloorMs: 501, ackTimeoutMs: 500 }, 'must not exceed membership.ackTimeout'],
  ] satisfies Array<[Partial<MembershipOptions>, string]>)('refuses %o', (input, message) => {
    expect(() => parseMembershipOptions(input)).toThrow(
      expect.objectContaining({
        code: 'ERR_OPTION_INVALID',
        message: expect.stringContaining(message) as string,
      }) as Error,
    )
  })

  it('refuses what it does not know', () => {
    expect(() =>
      parseMembershipOptions({ probeInterval: 5 } as Partial<MembershipOptions>),
    ).toThrow(expect.objectContaining({ code: 'ERR_OPTION_UNKNOWN' }) as Error)
  })
})
