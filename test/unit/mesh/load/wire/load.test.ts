import { beforeAll, describe, expect, it } from 'vitest'
import type { LoadSnapshot } from '../../../../../src/mesh/load/core/types.ts'
import * as wire from '../../../../../src/mesh/membership/wire/generated/membership.ts'
import { COPIES_BYTES_MAX } from '../../../../../src/mesh/load/wire/copy-tables.ts'
import { decodeLoadSnapshot, encodeLoadSnapshot } from '../../../../../src/mesh/load/wire/load.ts'
import { createTestSigner } from '../../../../support/member-records.ts'

let snapshot: LoadSnapshot

beforeAll(async () => {
  snapshot = {
    peerId: (await createTestSigner(1)).peerId,
    atWallMs: 1_800_000_000_000,
    sequence: 12,
    cpuPercent: 33.333,
    memoryPercent: 90,
    memoryBytes: 17_179_869_184,
    processCpuPercent: 250.5,
    eventLoopDelayMs: 1.25,
    inFlight: 7,
    overloaded: true,
    drill: false,
    readyDatabases: ['flights', 'users_prod'],
    lagsMs: { users_prod: 1_250.5 },
  }
})

describe('load snapshots', () => {
  it('carries the number of its recipients', () => {
    expect(decodeLoadSnapshot(encodeLoadSnapshot(snapshot, [], [], 29))).toEqual({
      ok: true,
      value: { ...snapshot, paths: [], recipients: 29 },
    })
  })

  it('survive encoding and decoding', () => {
    expect(decodeLoadSnapshot(encodeLoadSnapshot(snapshot))).toEqual({
      ok: true,
      value: { ...snapshot, paths: [] },
    })
    const idle = {
      ...snapshot,
      cpuPercent: 0,
      processCpuPercent: 0,
      inFlight: 0,
      overloaded: false,
      readyDatabases: [],
      lagsMs: {},
    }
    expect(decodeLoadSnapshot(encodeLoadSnapshot(idle))).toEqual({
      ok: true,
      value: { ...idle, paths: [] },
    })
  })

  it('carry the first 64 of 256 databases in fields of their own', () => {
    const names = Array.from({ length: 256 }, (_, index) => `a_long_name_of_a_database_${index}`)
    const lagsMs = Object.fromEntries(names.map((name, index) => [name, index]))
    const many = { ...snapshot, readyDatabases: names, lagsMs }
    const bytes = encodeLoadSnapshot(many)
    expect(decodeLoadSnapshot(bytes)).toEqual({ ok: true, value: { ...many, paths: [] } })
    expect(wire.LoadSnapshot.decode(bytes).readyDatabases).toEqual(names.slice(0, 64))
  })

  it('carry the tables of a copy, with their digests', () => {
    const tables = [
      { name: 'orders', digest: 'aGVsbG' },
      { name: 'ünread', digest: null },
    ]
    const copies = [
      { database: 'users_prod', tables, isWhole: true },
      { database: 'flights', tables: [], isWhole: true },
      { database: 'not_ready', tables, isWhole: true },
    ]
    const decoded = decodeLoadSnapshot(encodeLoadSnapshot(snapshot, [], copies))
    expect(decoded.ok && decoded.value.copies).toEqual([
      { database: 'flights', tables: [], isWhole: true },
      {
        database: 'users_prod',
        tables,
        isWhole: true,
      },
    ])
  })

  it('have room for 8 KiB of tables, those of small databases first', () => {
    const tables = Array.from({ length: 2_000 }, (_, index) => ({
      name: `t${9_999 - index}`,
      digest: 'aGVsbG',
    }))
    const bytes = encodeLoadSnapshot(
      snapshot,
      [],
      [
        { database: 'flights', tables, isWhole: true },
        { database: 'users_prod', tables: tables.slice(0, 3), isWhole: true },
      ],
    )
    const decoded = decodeLoadSnapshot(bytes)
    const [small, large] = (decoded.ok && decoded.value.copies) || []
    expect(small).toMatchObject({ database: 'users_prod', isWhole: true })
    expect(large).toMatchObject({ database: 'flights', isWhole: false })
    expect(large?.tables[0]?.name).toBe('t8000')
    expect(large?.tables.length).toBeGreaterThan(400)
    expect(bytes.length - encodeLoadSnapshot(snapshot).length).toBeLessThanOrEqual(COPIES_BYTES_MAX)
  })

  it('are refused with a copy of no database', () => {
    const sent = wire.LoadSnapshot.decode(encodeLoadSnapshot(snapshot))
    const copies = [{ database: 2, tables: [], partial: false }]
    expect(decodeLoadSnapshot(wire.LoadSnapshot.encode({ ...sent, copies }))).toEqual({
      ok: false,
      reason: 'a copy is of no database of the snapshot',
    })
  })

  it('include service times within 13 % for each database that has one', () => {
    const decoded = decodeLoadSnapshot(
      encodeLoadSnapshot({ ...snapshot, serviceTimesMs: { users_prod: 167, unknown: 3 } }),
    )
    expect(decoded).toMatchObject({ ok: true })
    const { serviceTimesMs = {} } = decoded.ok ? decoded.value : {}
    expect(Object.keys(serviceTimesMs)).toEqual(['users_prod'])
    expect(Math.abs((serviceTimesMs['users_prod'] ?? 0) - 167)).toBeLessThan(0.07 * 167)
  })

  it('are refused with one service time for two databases', () => {
    const sent = wire.LoadSnapshot.decode(encodeLoadSnapshot(snapshot))
    expect(
      decodeLoadSnapshot(wire.LoadSnapshot.encode({ ...sent, serviceCodes: Uint8Array.of(5) })).ok,
    ).toBe(false)
    // An invalid code reads as an unknown time.
    expect(
      decodeLoadSnapshot(
        wire.LoadSnapshot.encode({ ...sent, serviceCodes: Uint8Array.of(200, 0) }),
      ),
    ).toMatchObject({ value: { serviceTimesMs: {} } })
  })

  it('round fractions of milliseconds and bytes', () => {
    expect(
      decodeLoadSnapshot(
        encodeLoadSnapshot({ ...snapshot, atWallMs: 1000.6, memoryBytes: 2048.2 }),
      ),
    ).toMatchObject({ value: { atWallMs: 1001, memoryBytes: 2048 } })
  })

  it.each<[string, Partial<LoadSnapshot>]>([
    ['CPU above 100 %', { cpuPercent: 100.5 }],
    ['no CPU figure', { cpuPercent: NaN }],
    ['negative memory', { memoryPercent: -1 }],
    ['an endless delay', { eventLoopDelayMs: Infinity }],
    ['257 databases', { readyDatabases: Array.from({ length: 257 }, (_, index) => `db${index}`) }],
    ['an unprintable database', { readyDatabases: ['a\u0000'] }],
  ])('are neither encoded nor decoded with %s', (_what, fields) => {
    const faulty = { ...snapshot, ...fields }
    expect(() => encodeLoadSnapshot(faulty)).toThrow(RangeError)
    const { publicKey } = wire.LoadSnapshot.decode(encodeLoadSnapshot(snapshot))
    expect(
      decodeLoadSnapshot(
        wire.LoadSnapshot.encode({
          ...faulty,
          publicKey,
          readyDatabases: [...faulty.readyDatabases],
          lagsMs: [],
        }),
      ).ok,
    ).toBe(false)
  })

  it.each([
    ['one lag for two databases', [1]],
    ['a lag that is no number', [1, NaN]],
    ['an endless lag', [1, Infinity]],
  ])('are refused with %s', (_what, lagsMs) => {
    const { lagsMs: _own, ...sent } = wire.LoadSnapshot.decode(encodeLoadSnapshot(snapshot))
    expect(decodeLoadSnapshot(wire.LoadSnapshot.encode({ ...sent, lagsMs })).ok).toBe(false)
  })

  it('are refused without a reporter, and when they are too long', () => {
    expect(decodeLoadSnapshot(wire.LoadSnapshot.encode({ sequence: 1 }))).toEqual({
      ok: false,
      reason: 'the public key is not 32 bytes',
    })
    expect(decodeLoadSnapshot(new Uint8Array(21 << 10)).ok).toBe(false)
  })
})
