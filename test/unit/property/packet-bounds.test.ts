/**
 * The machine packs datagrams by bounds of its own, without knowing the codec: the codec must never
 * need more.
 */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  PACKET_OVERHEAD_BYTES,
  PROBE_BYTES,
  REPORT_BYTES,
  updateBytes as boundOf,
} from '../../../src/mesh/membership/core/gossip/dissemination.ts'
import type { Packet, Update } from '../../../src/mesh/membership/core/types.ts'
import { encodePacket } from '../../../src/mesh/membership/wire/codec.ts'
import {
  payloadBytesMax,
  unfragmentedPayloadBytes,
} from '../../../src/mesh/transport/udp/datagram-header.ts'
import { createTestRecord, createTestSigner } from '../../support/member-records.ts'

const signer = await createTestSigner(5)
const incarnations = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER })
const bytesOf = (parts: Partial<Packet>) =>
  encodePacket({ probe: null, updates: [], load: null, reports: [], coordinate: null, ...parts })
    .length

describe('what the membership machine reserves', () => {
  it('suffices for every accusation, verdict and report', () => {
    const { peerId } = signer
    fc.assert(
      fc.property(
        incarnations,
        fc.integer({ min: 0, max: 4 }),
        fc.nat(),
        fc.nat(),
        (incarnation, confirmers, probeMs, suspicionMs) => {
          const claim = { peerId, incarnation, from: peerId, evidence: 'operator' as const }
          const updates: Update[] = [
            { ...claim, kind: 'suspect' },
            { ...claim, kind: 'removed' },
            {
              ...claim,
              kind: 'failed',
              suspectedBy: peerId,
              confirmedBy: new Array<string>(confirmers).fill(peerId),
              probeMs,
              suspicionMs,
            },
          ]
          for (const update of updates)
            expect(bytesOf({ updates: [update] })).toBeLessThanOrEqual(boundOf(update))
          expect(
            bytesOf({ reports: [{ peerId, incarnation, verdict: 'well', evidence: 'operator' }] }),
          ).toBeLessThanOrEqual(REPORT_BYTES)
        },
      ),
    )
  })

  it('suffices for every record and farewell', () => {
    fc.assert(
      fc.property(
        incarnations,
        fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9._-]{0,19}$/),
        fc.integer({ min: 0, max: 20 }),
        (incarnation, rack, databases) => {
          const record = createTestRecord(signer.peerId, {
            incarnation,
            rack,
            databases: Array.from({ length: databases }, (_, index) => ({
              name: `db${index}`,
              role: 'primary' as const,
              engine: 'duckdb',
            })),
          })
          const updates: Update[] = [
            { kind: 'record', signed: signer.signRecord(record) },
            { kind: 'left', leave: signer.signLeave(incarnation) },
          ]
          for (const update of updates)
            expect(bytesOf({ updates: [update] })).toBeLessThanOrEqual(boundOf(update))
        },
      ),
      { numRuns: 60 },
    )
  })

  it('leaves a full packet within the MTU of WireGuard', () => {
    const { peerId } = signer
    const incarnation = Number.MAX_SAFE_INTEGER
    const claim = { peerId, incarnation, from: peerId, evidence: 'operator' as const }
    const verdict = { suspectedBy: peerId, probeMs: 2 ** 31, suspicionMs: 2 ** 31 }
    const signed = signer.signRecord(createTestRecord(peerId))
    const record = (bytes: number): Update => ({
      kind: 'record',
      signed: { ...signed, envelope: new Uint8Array(bytes) },
    })
    const fillers: Update[] = [
      record(200),
      { kind: 'left', leave: signer.signLeave(incarnation) },
      { ...claim, kind: 'suspect' },
      { ...claim, ...verdict, kind: 'failed', confirmedBy: [] },
      { ...claim, ...verdict, kind: 'failed', confirmedBy: [peerId, peerId, peerId, peerId] },
    ]
    const sizes = [null, { kind: 'ping', sequence: 2 ** 32 - 1 } as const].flatMap((probe) => {
      const room = payloadBytesMax - PACKET_OVERHEAD_BYTES - (probe === null ? 0 : PROBE_BYTES)
      return [record(room - boundOf(record(0))), ...fillers].map((update) => {
        const updates = new Array<Update>(Math.floor(room / boundOf(update))).fill(update)
        return encodePacket({ probe, updates, load: null, reports: [], coordinate: null }).length
      })
    })
    expect(Math.max(...sizes)).toBeLessThanOrEqual(unfragmentedPayloadBytes)
  })
})
