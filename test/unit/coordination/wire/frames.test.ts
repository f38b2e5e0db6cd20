import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import * as wire from '../../../../src/coordination/wire/generated/coordination.ts'
import {
  decodeCommand,
  decodeState,
  encodeCommand,
  encodeState,
} from '../../../../src/coordination/wire/commands.ts'
import {
  decodeConsensusFrame,
  encodeConsensusFrame,
} from '../../../../src/coordination/wire/frames.ts'
import { anyCommand, anyFrame, anyId, anyState } from '../../../support/coordination-samples.ts'

const group = 'ab'.repeat(16)

describe('coordination on the wire', () => {
  it('reads every frame as it was written', () => {
    fc.assert(
      fc.property(anyId, anyFrame, (id, frame) => {
        const decoded = decodeConsensusFrame(encodeConsensusFrame(id, frame))
        expect(decoded).toEqual({ ok: true, value: { group: id, frame } })
      }),
    )
  })

  it('reads every command and state as it was written', () => {
    fc.assert(
      fc.property(anyCommand, anyState, (command, state) => {
        expect(decodeCommand(encodeCommand(command))).toEqual({ ok: true, value: command })
        expect(decodeState(encodeState(state))).toEqual({ ok: true, value: state })
      }),
    )
  })

  it('passes over frames, messages, requests and answers of a later version', () => {
    const later = [
      {},
      { message: { kind: 99, from: 'a', to: 'b' } },
      { request: { number: 1 } },
      { answer: { number: 1, kind: 99 } },
    ]
    for (const part of later) {
      const bytes = wire.Frame.encode({ group: new Uint8Array(16), ...(part as object) })
      expect(decodeConsensusFrame(bytes)).toEqual({
        ok: true,
        value: { group: '00'.repeat(16), frame: null },
      })
    }
  })

  it('refuses frames without a sender, a group or a kind, and entries with a gap', () => {
    const entry = { kind: 'start' as const, term: 1 }
    const append = encodeConsensusFrame(group, {
      kind: 'message',
      message: {
        kind: 'append',
        from: 'a',
        to: 'b',
        term: 1,
        previous: { index: 0, term: 0 },
        entries: [
          { ...entry, index: 1 },
          { ...entry, index: 3 },
        ],
        commit: 0,
      },
    })
    const refused: [Uint8Array, string][] = [
      [append, 'a list of entries is malformed'],
      [wire.Frame.encode({ group: new Uint8Array(3) }), 'an id is malformed'],
      [
        encodeConsensusFrame(group, { kind: 'hello', run: '', voter: null }),
        'the run of a process',
      ],
    ]
    for (const [bytes, reason] of refused)
      expect(decodeConsensusFrame(bytes)).toMatchObject({
        ok: false,
        reason: expect.stringContaining(reason) as string,
      })
  })

  it('never throws on damaged bytes', () => {
    fc.assert(
      fc.property(anyFrame, fc.nat(), fc.nat(255), (frame, at, value) => {
        const bytes = encodeConsensusFrame(group, frame).slice()
        bytes[at % bytes.length] = value
        expect(typeof decodeConsensusFrame(bytes).ok).toBe('boolean')
        expect(typeof decodeConsensusFrame(bytes.subarray(0, at % bytes.length)).ok).toBe('boolean')
        expect(typeof decodeState(bytes).ok).toBe('boolean')
      }),
    )
  })
})
