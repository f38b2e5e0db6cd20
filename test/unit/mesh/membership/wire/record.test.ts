import { describe, expect, it } from 'vitest'
import {
  decodeRecord,
  encodeRecord,
  findFault,
} from '../../../../../src/mesh/membership/wire/record.ts'
import { createTestRecord, createTestSigner } from '../../../../support/member-records.ts'

describe('the UDP host of a record', () => {
  it.each([
    '0.0.0.0',
    '0.1.2.3',
    '255.255.255.255',
    '224.0.0.1',
    '239.255.255.255',
    '::',
    '0:0:0:0:0:0:0:0',
    '::0',
    '0::',
    '::0.0.0.0',
    'ff02::1',
    'FF0E::1',
    'fe80::1%lo',
    '::1%1',
    '::ffff:0.0.0.0',
    '::FFFF:0:0',
    '0:0:0:0:0:ffff:0:0',
    '::ffff:224.0.0.1',
    '::ffff:255.255.255.255',
    '::ffff:ffff:ffff',
    'localhost',
    '',
  ])('is not %s', (udpHost) => {
    expect(findFault(createTestRecord('12D3a', { udpHost }))).toBe(
      'the UDP host is not the IP address of one host',
    )
  })

  it.each([
    '127.0.0.1',
    '10.0.0.5',
    '203.0.113.9',
    '::1',
    'fe80::1',
    '2001:db8::5',
    'fd00::1',
    '::ffff:10.0.0.5',
  ])('may be %s', (udpHost) => {
    expect(findFault(createTestRecord('12D3a', { udpHost }))).toBeNull()
  })
})

describe('the build in a record', () => {
  it.each([{}, { softwareBuild: 'ebb01667-dirty' }])('travels as %j', async (build) => {
    const record = createTestRecord((await createTestSigner(1)).peerId, build)
    expect(decodeRecord(encodeRecord(record))).toEqual({ ok: true, value: record })
  })

  it.each(['', '<b>', 'a'.repeat(65)])('is not %j', (softwareBuild) => {
    expect(findFault(createTestRecord('12D3a', { softwareBuild }))).toBe(
      'the software build is malformed',
    )
  })
})

it.each([
  [100, 'tenant_'],
  [200, 'tenant_'],
  [255, 'a_tenant_with_a_long_name_'],
])('a record keeps the servers of %i databases named %s', async (count, prefix) => {
  const { peerId } = await createTestSigner(1)
  const lineage = { system: '7312345678901234567', timeline: 2 }
  const databases = Array.from({ length: count }, (_, index) => {
    const sinceMs = 1_700_000_000_000 + 37 * index
    const server = {
      report: { ...lineage, state: 'primary', startedUs: 1_700_000_000_000_000 },
      isOrphaned: false,
      inUse: { ...lineage, peerId, name: 'other', term: 0, sinceMs, foundedMs: sinceMs },
    } as const
    return { name: prefix + String(index), role: 'primary', engine: 'postgres', server } as const
  })
  const bytes = encodeRecord(createTestRecord(peerId, { databases }))
  expect(decodeRecord(bytes)).toMatchObject({ value: { databases } })
  expect(bytes.length <= 8 << 10).toBe(count <= 200)
})
