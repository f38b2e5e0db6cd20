/** Random frames, commands, states and saves of coordination, to test their encoding. */
import fc from 'fast-check'
import type { Entry, Message, Snapshot, Save } from '../../src/coordination/raft/core/types.ts'
import type {
  Command,
  CommandReply,
  CoordinationSnapshot,
} from '../../src/coordination/core/commands.ts'
import type {
  CoordinationAnswer,
  CoordinationRequest,
} from '../../src/coordination/core/requests.ts'
import type { Claim, ClaimState } from '../../src/coordination/leases/core/types.ts'
import type { ConsensusFrame } from '../../src/coordination/wire/frames.ts'

const counts = fc.oneof(fc.constantFrom(0, 1, 2 ** 32, 2 ** 53 - 1), fc.maxSafeNat())
const names = fc.string({ minLength: 1, maxLength: 12 })
const texts = fc.string({ maxLength: 12, unit: 'grapheme' })
const bytes = fc.uint8Array({ maxLength: 20 })
export const anyId = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((id) => Buffer.from(id).toString('hex'))

const position = fc.record({ index: counts, term: counts })
const voters = fc.array(fc.record({ id: names, peerId: names }), { maxLength: 3 })
const configuration = fc.record({ voters, learners: voters })
const snapshot: fc.Arbitrary<Snapshot> = fc
  .tuple(position, configuration, bytes)
  .map(([at, members, data]) => ({ ...at, configuration: members, data }))

const entryContents = fc.oneof(
  fc.record({ kind: fc.constant('command' as const), data: bytes }),
  fc.record({ kind: fc.constant('configuration' as const), configuration }),
  fc.record({ kind: fc.constant('start' as const) }),
)

/** Consecutive entries that follow the index. */
function entriesAfter(index: number): fc.Arbitrary<Entry[]> {
  return fc
    .array(fc.tuple(entryContents, counts), { maxLength: 4 })
    .map((contents) =>
      contents.map(([content, term], at) => ({ index: index + 1 + at, term, ...content })),
    )
}

const append = fc
  .tuple(fc.record({ index: fc.nat(), term: counts }), counts)
  .chain(([previous, commit]) =>
    entriesAfter(previous.index).map((entries) => ({
      kind: 'append' as const,
      previous,
      entries,
      commit,
    })),
  )
const ballotKinds = fc.constantFrom('vote' as const, 'pre-vote' as const)
const replyKinds = fc.constantFrom('vote-reply' as const, 'pre-vote-reply' as const)
const anyMessage: fc.Arbitrary<Message> = fc
  .tuple(
    fc.record({ from: names, to: names, term: counts }),
    fc.oneof(
      append,
      fc.record({
        kind: fc.constant('append-reply' as const),
        isAccepted: fc.boolean(),
        index: counts,
        hint: fc.option(position),
      }),
      fc.record({
        kind: fc.constant('heartbeat' as const),
        commit: counts,
        round: counts,
        run: names,
      }),
      fc.record({ kind: fc.constant('heartbeat-reply' as const), round: counts }),
      fc.record({
        kind: ballotKinds,
        last: position,
        cause: fc.constantFrom(null, 'transfer' as const, 'ended' as const),
        endedRun: fc.option(names),
      }),
      fc.record({ kind: replyKinds, isGranted: fc.boolean() }),
      fc.record({ kind: fc.constant('snapshot' as const), snapshot }),
      fc.record({ kind: fc.constant('take-over' as const) }),
    ),
  )
  .map(([envelope, content]) => ({ ...envelope, ...content }))

const holder = fc.record({ peerId: names, name: texts, purpose: texts })
const claim: fc.Arbitrary<Claim> = fc.record({
  id: anyId,
  lease: names,
  holder,
  ttlMs: fc.integer({ min: 1, max: 86_400_000 }),
})
const causes = fc.constantFrom('released' as const, 'expired' as const)
export const anyCommand: fc.Arbitrary<Command> = fc
  .tuple(
    fc.record({ id: anyId, atWallMs: counts }),
    fc.oneof(
      fc.record({ kind: fc.constant('claim' as const), claim }),
      fc.record({
        kind: fc.constant('remove-claims' as const),
        claimIds: fc.array(anyId, { maxLength: 3 }),
        cause: causes,
      }),
      fc.record({
        kind: fc.constant('change' as const),
        change: fc.record({
          key: names,
          value: fc.option(texts),
          ifVersion: fc.option(counts),
        }),
      }),
    ),
  )
  .map(([head, content]) => ({ ...head, ...content }))

const changeReply = fc.record({
  kind: fc.constantFrom('changed' as const, 'conflict' as const),
  version: counts,
})
const values = fc.array(fc.record({ key: names, value: texts, version: counts }), { maxLength: 3 })
export const anyState: fc.Arbitrary<CoordinationSnapshot> = fc.record({
  claims: fc.array(fc.record({ claim, token: counts, heldSinceWallMs: counts }), { maxLength: 3 }),
  values,
  removedClaimIds: fc.array(anyId, { maxLength: 3 }),
  changes: fc.array(fc.record({ commandId: anyId, reply: changeReply }), { maxLength: 3 }),
})

const claimState: fc.Arbitrary<ClaimState> = fc.oneof(
  fc.record({ kind: fc.constant('held' as const), token: counts }),
  fc.record({ kind: fc.constant('waiting' as const), ahead: fc.nat() }),
  fc.record({ kind: fc.constant('gone' as const) }),
)
const reply: fc.Arbitrary<CommandReply> = fc.oneof(
  changeReply,
  fc.record({ kind: fc.constant('claim' as const), state: claimState }),
  fc.record({ kind: fc.constant('removed' as const) }),
  fc.record({ kind: fc.constant('full' as const), reason: texts }),
)
const request: fc.Arbitrary<CoordinationRequest> = fc.oneof(
  fc.record({ kind: fc.constant('command' as const), command: anyCommand }),
  fc.record({ kind: fc.constant('renew' as const), claimIds: fc.array(anyId, { maxLength: 3 }) }),
  fc.record({ kind: fc.constant('leases' as const) }),
  fc.record({ kind: fc.constant('values' as const), prefix: texts }),
)
const lease = fc.record({
  name: names,
  token: counts,
  holder,
  ttlMs: fc.nat(),
  sinceWallMs: counts,
  waiting: fc.array(holder, { maxLength: 2 }),
})
const answer: fc.Arbitrary<CoordinationAnswer> = fc.oneof(
  fc.record({ kind: fc.constant('reply' as const), reply }),
  fc.record({
    kind: fc.constant('renewed' as const),
    states: fc.array(claimState, { maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant('leases' as const), leases: fc.array(lease, { maxLength: 2 }) }),
  fc.record({ kind: fc.constant('values' as const), values }),
  fc.record({ kind: fc.constant('not-leader' as const), leaderPeerId: fc.option(names) }),
  fc.record({ kind: fc.constant('busy' as const) }),
)

export const anyFrame: fc.Arbitrary<ConsensusFrame> = fc.oneof(
  fc.record({ kind: fc.constant('message' as const), message: anyMessage }),
  fc.record({ kind: fc.constant('enlist' as const) }),
  fc.record({ kind: fc.constant('enlisted' as const), voter: names }),
  fc.record({ kind: fc.constant('hello' as const), run: names, voter: fc.option(names) }),
  fc.record({ kind: fc.constant('request' as const), number: fc.nat(), request }),
  fc.record({ kind: fc.constant('answer' as const), number: fc.nat(), answer }),
  fc.record({
    kind: fc.constant('notice' as const),
    leaderPeerId: names,
    term: counts,
    voterPeerIds: fc.array(names, { maxLength: 5 }),
    replacedGroups: fc.array(anyId, { maxLength: 3 }),
    claimsChanged: fc.boolean(),
    valuesVersion: counts,
    diskFailures: fc.array(fc.record({ peerId: names, reason: names }), { maxLength: 3 }),
  }),
  fc.record({
    kind: fc.constant('disk-failure' as const),
    reason: fc.option(fc.string({ minLength: 1 })),
  }),
)

/** A first save with a snapshot and entries, and one that continues it. */
export const anySaves: fc.Arbitrary<[Save, Save]> = fc
  .tuple(fc.nat(), snapshot, fc.record({ term: counts, votedFor: fc.option(names) }))
  .chain(([index, state, ballot]) =>
    fc.tuple(entriesAfter(index), entriesAfter(index)).map(([first, second]): [Save, Save] => [
      { ballot, snapshot: { ...state, index }, entries: first },
      { ballot: null, snapshot: null, entries: second },
    ]),
  )
