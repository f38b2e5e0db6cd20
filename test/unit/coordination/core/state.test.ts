import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Command, CommandReply } from '../../../../src/coordination/core/commands.ts'
import {
  type Applied,
  CLAIMS_CHARACTERS_MAX,
  CLAIMS_MAX,
  CoordinationState,
  QUEUE_CLAIMS_MAX,
  REMEMBERED_MAX,
  VALUE_CHARACTERS_MAX,
  VALUES_CHARACTERS_MAX,
  VALUES_MAX,
} from '../../../../src/coordination/core/state.ts'

/** Creates a state with its own log. */
function createState(): {
  readonly state: CoordinationState
  apply(content: object, id?: string): Applied
  claim(lease: string, purpose?: string): { readonly id: string; readonly reply: CommandReply }
  change(key: string, value: string | null, ifVersion?: number | null): CommandReply
} {
  const state = new CoordinationState()
  let index = 0
  const apply = (content: object, id = idOf(index + 1)): Applied =>
    state.apply(++index, { id, atWallMs: index * 10, ...content } as Command)
  return {
    state,
    apply,
    claim: (lease, purpose = '') => {
      const id = idOf(index + 1)
      const holder = { peerId: 'one', name: 'one', purpose }
      const { reply } = apply({ kind: 'claim', claim: { id, lease, holder, ttlMs: 1 } })
      return { id, reply }
    },
    change: (key, value, ifVersion = null) =>
      apply({ kind: 'change', change: { key, value, ifVersion } }).reply,
  }
}

function idOf(number: number): string {
  return number.toString(16).padStart(32, '0')
}

describe('the agreed state', () => {
  it('goes on from a snapshot like the state that it was taken from', () => {
    const ids = fc.nat(12).map(idOf)
    const lease = fc.constantFrom('a', 'b')
    const command = fc
      .tuple(
        ids,
        fc.oneof(
          fc.record({
            kind: fc.constant('claim'),
            claim: fc.record({
              id: ids,
              lease,
              holder: fc.constant({ peerId: 'one', name: 'one', purpose: '' }),
              ttlMs: fc.constant(1),
            }),
          }),
          fc.record({
            kind: fc.constant('remove-claims'),
            claimIds: fc.array(ids, { maxLength: 2 }),
            cause: fc.constant('released'),
          }),
          fc.record({
            kind: fc.constant('change'),
            change: fc.record({
              key: lease,
              value: fc.option(lease),
              ifVersion: fc.option(fc.nat(9)),
            }),
          }),
        ),
      )
      .map(([id, content]) => ({ id, atWallMs: 5, ...content }) as Command)
    fc.assert(
      fc.property(fc.array(command, { maxLength: 30 }), fc.nat(30), (commands, at) => {
        const state = new CoordinationState()
        commands.slice(0, at).forEach((one, index) => state.apply(index + 1, one))
        const restored = new CoordinationState(state.snapshot())
        commands.slice(at).forEach((one, index) => {
          expect(restored.apply(at + index + 1, one)).toEqual(state.apply(at + index + 1, one))
        })
        expect(restored.snapshot()).toEqual(state.snapshot())
        expect(restored.leases()).toEqual(state.leases())
      }),
    )
  })

  it('reports the next holder of a lease, its start, and why the last holder lost it', () => {
    const { state, apply, claim } = createState()
    const [first, second] = [claim('report'), claim('report')]
    expect(state.leases()).toMatchObject([{ token: 1, sinceWallMs: 10 }])
    const removal = { kind: 'remove-claims', claimIds: [first.id], cause: 'expired' }
    expect(apply(removal).changes).toMatchObject([
      { kind: 'claim-removed', claim: { id: first.id }, cause: 'expired', wasHeld: true },
      { kind: 'lease-held', claim: { id: second.id }, token: 2 },
    ])
    expect(state.leases()).toMatchObject([{ token: 2, sinceWallMs: 30 }])
    expect(apply(removal).changes).toEqual([])
  })

  it('answers a repeated change as it answered the first, and changes nothing', () => {
    const { state, apply, change } = createState()
    const command = { kind: 'change', change: { key: 'a', value: 'x', ifVersion: 0 } }
    const reply = { kind: 'changed', version: 1 }
    expect(apply(command, idOf(99)).reply).toEqual(reply)
    change('a', 'y')
    expect(apply(command, idOf(99))).toEqual({ reply, changes: [] })
    expect(apply(command, idOf(98)).reply).toEqual({ kind: 'conflict', version: 2 })
    change('a', null)
    expect(apply(command, idOf(98)).reply).toEqual({ kind: 'conflict', version: 2 })
    expect(state.values('')).toEqual([])
  })

  it('forgets the oldest repeated commands first', () => {
    const { state, apply, claim } = createState()
    const { id } = claim('report')
    apply({ kind: 'remove-claims', claimIds: [id], cause: 'released' })
    for (let count = 0; count < REMEMBERED_MAX; count++)
      apply({ kind: 'change', change: { key: 'a', value: '', ifVersion: null } })
    const others = Array.from({ length: REMEMBERED_MAX }, (_, at) => idOf(1_000_000 + at))
    apply({ kind: 'remove-claims', claimIds: others, cause: 'released' })
    const { changes, removedClaimIds } = state.snapshot()
    expect(changes).toHaveLength(REMEMBERED_MAX)
    expect(removedClaimIds).toEqual(others)
  })

  it('bounds claims, lines and their texts', () => {
    const queue = createState()
    for (let count = 0; count < QUEUE_CLAIMS_MAX; count++) queue.claim('report')
    expect(queue.claim('report').reply).toEqual({
      kind: 'full',
      reason: `${QUEUE_CLAIMS_MAX} claims are queued for the lease report already`,
    })
    const leases = createState()
    for (let count = 0; count < CLAIMS_MAX; count++) leases.claim(`lease ${count}`)
    expect(leases.claim('another').reply).toMatchObject({ kind: 'full' })
    const texts = createState()
    const { id } = texts.claim('long', 'x'.repeat(CLAIMS_CHARACTERS_MAX - 100))
    expect(texts.claim('long', 'x'.repeat(100)).reply).toMatchObject({ kind: 'full' })
    texts.apply({ kind: 'remove-claims', claimIds: [id], cause: 'released' })
    expect(texts.claim('long', 'x'.repeat(100)).reply).toMatchObject({ kind: 'claim' })
  })

  it('bounds values and their sizes, and counts what a change frees', () => {
    const { change } = createState()
    const longest = 'x'.repeat(VALUE_CHARACTERS_MAX - 2)
    expect(change('00', `${longest}x`)).toMatchObject({ kind: 'full' })
    const count = VALUES_CHARACTERS_MAX / VALUE_CHARACTERS_MAX
    for (let key = 10; key < 10 + count; key++)
      expect(change(String(key), longest)).toMatchObject({ kind: 'changed' })
    expect(change('one more', '')).toMatchObject({ kind: 'full' })
    expect(change('10', longest)).toMatchObject({ kind: 'changed' })
    change('10', null)
    expect(change('one more', '')).toMatchObject({ kind: 'changed' })
    const many = createState()
    for (let key = 0; key < VALUES_MAX; key++) many.change(String(key), '')
    expect(many.change('another', '')).toMatchObject({ kind: 'full' })
    expect(many.change('0', 'changed')).toMatchObject({ kind: 'changed' })
  })
})
