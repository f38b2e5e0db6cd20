/**
 * Timing and limits of membership. The presets `lan` and `wan` start from memberlist's profiles of
 * the same names; `local` is for several nodes on one host.
 */
import { MeshError } from '../../../base/errors.ts'
import { followGiven } from '../../../base/options/core/following-defaults.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../base/options/core/ranges.ts'

/** The defaults are those of the preset `lan`. */
export const MEMBERSHIP_OPTIONS = {
  probeIntervalMs: duration(
    1_000,
    [50, 600_000],
    'SWIM protocol period, in which one member is probed. Lower it to detect failures sooner, with more packets.',
  ),
  ackTimeoutMs: duration(
    500,
    [10, 300_000],
    'Longest wait for a direct ack before other members are asked to probe. Raise it on slow links; it must stay below probeInterval.',
  ),
  ackTimeoutFloorMs: duration(
    100,
    [1, 300_000],
    'Shortest wait for a direct ack once the round trip is known. Raise it if busy processes pause longer than this.',
  ),
  indirectProbes: count(
    3,
    [0, 16],
    'Members asked to probe a member that did not answer (k of SWIM). Raise it if packet loss causes false suspicions.',
  ),
  suspicionMultiplier: decimal(
    4,
    [1, 100],
    'Shortest suspicion, in units of max(1, log10 N) protocol periods. Raise it if healthy members are declared failed.',
  ),
  suspicionMaxMultiplier: decimal(
    6,
    [1, 100],
    'A suspicion that no other member confirms lasts this many times as long. Raise it if one slow node accuses healthy ones.',
  ),
  localHealthMax: count(
    8,
    [0, 64],
    "Highest score of Lifeguard's local health. A node with score s multiplies its probe interval and timeouts by s + 1. Raise it if overloaded nodes accuse healthy ones.",
  ),
  observers: count(
    10,
    [1, 32],
    'Members that watch a suspect and can end the suspicion early (K of Rapid). Raise it to rest verdicts on more views.',
  ),
  gossipIntervalMs: duration(
    200,
    [10, 60_000],
    'Time between gossip packets while there is news. Lower it to spread news faster.',
  ),
  gossipFanout: count(
    3,
    [0, 32],
    'Members that each gossip packet goes to. Raise it to spread news faster.',
  ),
  retransmitMultiplier: decimal(
    4,
    [1, 32],
    'λ: each member sends an update λ·⌈log10(N+1)⌉ times. Raise it on lossy networks.',
  ),
  evidenceProbesMax: count(
    8,
    [1, 256],
    'Maximum number of concurrent probes that evidence of a failure causes. Raise it to detect a mass failure sooner.',
  ),
  reconnectIntervalMs: duration(
    30_000,
    [100, 24 * HOUR_MS],
    'Average time between two attempts of the whole mesh to reach a failed member. Lower it to heal partitions sooner.',
  ),
  tombstoneRetentionMs: duration(
    24 * HOUR_MS,
    [60_000, 720 * HOUR_MS],
    'How long members that left without a copy of a database are remembered; the others stay until they are removed. Raise it if nodes are down for so long that they miss a departure.',
  ),
  stallToleranceMs: duration(
    500,
    [10, 600_000],
    'A node whose timers run later than this was stalled itself, and blames no other member for missed acks. Lower it if stalled nodes accuse healthy ones.',
  ),
  membersMax: count(
    10_000,
    [2, 100_000],
    'Maximum number of members remembered, including failed and departed ones. When full, the node forgets the oldest failed or departed member, then refuses new ones.',
  ),
}

export type MembershipOptions = { readonly [Name in keyof typeof MEMBERSHIP_OPTIONS]: number }

/** The settings in which each preset differs from `lan`. */
export const MEMBERSHIP_PRESETS = {
  lan: {},
  wan: {
    probeIntervalMs: 5_000,
    ackTimeoutMs: 3_000,
    ackTimeoutFloorMs: 500,
    suspicionMultiplier: 6,
    gossipIntervalMs: 500,
    gossipFanout: 4,
    reconnectIntervalMs: 60_000,
    stallToleranceMs: 2_000,
  },
  local: {
    probeIntervalMs: 500,
    ackTimeoutMs: 200,
    ackTimeoutFloorMs: 50,
    indirectProbes: 1,
    suspicionMultiplier: 3,
    gossipIntervalMs: 100,
    retransmitMultiplier: 3,
    reconnectIntervalMs: 10_000,
    stallToleranceMs: 250,
  },
} as const satisfies Readonly<Record<string, Readonly<Partial<MembershipOptions>>>>

export type MembershipPreset = keyof typeof MEMBERSHIP_PRESETS

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseMembershipOptions(
  input: Readonly<Partial<MembershipOptions>> = {},
  preset: MembershipPreset = 'lan',
): MembershipOptions {
  const options = followGiven(
    completeOptions('membership', MEMBERSHIP_OPTIONS, { ...MEMBERSHIP_PRESETS[preset], ...input }),
    (name) => input[name] !== undefined,
    [
      ['ackTimeoutMs', 'probeIntervalMs', 'strict'],
      ['ackTimeoutFloorMs', 'ackTimeoutMs'],
    ],
  )
  const [probeInterval, ackTimeout, ackTimeoutFloor] = (
    ['probeIntervalMs', 'ackTimeoutMs', 'ackTimeoutFloorMs'] as const
  ).map((name) => `membership.${name.slice(0, -2)} (${writeDuration(options[name])})`)
  if (options.ackTimeoutMs >= options.probeIntervalMs) {
    throw new MeshError('ERR_OPTION_INVALID', `${ackTimeout} must be below ${probeInterval}`, {
      nextStep:
        'Shorten the timeout or lengthen the interval: the rest of the interval is for indirect probes.',
    })
  }
  if (options.ackTimeoutFloorMs > options.ackTimeoutMs) {
    throw new MeshError('ERR_OPTION_INVALID', `${ackTimeoutFloor} must not exceed ${ackTimeout}`, {
      nextStep: 'Lower the floor or raise the timeout.',
    })
  }
  return options
}
