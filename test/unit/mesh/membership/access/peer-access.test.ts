import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  loadPeerLists,
  type PeerLists,
} from '../../../../../src/mesh/membership/access/peer-lists-file.ts'
import type {
  MemberRecord,
  Packet,
  SyncEntry,
  Update,
} from '../../../../../src/mesh/membership/core/types.ts'
import { PeerAccess } from '../../../../../src/mesh/membership/access/peer-access.ts'
import {
  withoutDeniedEntries,
  withoutDeniedInPacket,
  withoutDeniedUpdates,
} from '../../../../../src/mesh/membership/access/denied-peer-filter.ts'
import { claimUpdate, createTestRecord } from '../../../../support/member-records.ts'
import { silentLog } from '../../../../support/log.ts'

const peer = (letter: string): string => `12D3KooW${letter.repeat(44)}`
const [self, a, b, c] = [peer('S'), peer('A'), peer('B'), peer('C')] as const
const none: PeerLists = { allow: [], deny: [] }

let folder = ''
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-peers-'))
})
afterEach(() => rm(folder, { recursive: true }))

async function open(
  options: PeerLists = none,
  members: readonly string[] = [a, b],
  failed: readonly string[] = [],
) {
  const applied: Array<(peerId: string) => boolean> = []
  const denied: string[] = []
  const setAllowed = (isAllowed: (peerId: string) => boolean): void => {
    applied.push(isAllowed)
  }
  const access = await PeerAccess.open({
    folderPath: folder,
    self,
    options,
    oldPeers: { isRefused: () => false },
    permissions: { view: () => [] },
    mesh: { setAllowed },
    datagrams: { setAllowed },
    nameOf: (peerId) => peerId.slice(8, 9),
    members: () => members.map((peerId) => ({ peerId, isUp: !failed.includes(peerId) })),
    onDenied: (peerId) => {
      denied.push(peerId)
    },
    log: silentLog,
  })
  return { access, applied, denied }
}

describe('the allow and deny lists', () => {
  it('admit everybody while empty, and are applied first', async () => {
    const { access, applied } = await open()
    expect([access.isAllowed(a), applied.length]).toEqual([true, 2])
    expect(access.list()).toEqual({ entries: [], isExclusive: false, refused: [], permissions: [] })
  })

  it('are saved, then applied, and reported to running queries', async () => {
    const { access, applied, denied } = await open()
    const view = await access.change({
      list: 'deny',
      peerIds: [a, c],
      remove: false,
      force: false,
    })
    expect(view).toMatchObject({
      entries: [{ list: 'deny', peerId: a, source: 'command' }, { peerId: c }],
      refused: [{ peerId: a, name: 'A' }],
    })
    expect([access.isAllowed(a), access.isAllowed(b), applied.length, denied]).toEqual([
      false,
      true,
      4,
      [a],
    ])
    expect(await loadPeerLists(folder)).toEqual({ allow: [], deny: [a, c] })
    expect((await stat(join(folder, 'peers.json'))).mode & 0o777).toBe(0o600)
    expect((await open()).access.isAllowed(a)).toBe(false)
    await access.change({ list: 'deny', peerIds: [a], remove: true, force: false })
    expect([access.isAllowed(a), access.isAllowed(c)]).toEqual([true, false])
  })

  it('refuse an allow list that would disconnect members unless forced', async () => {
    const { access } = await open()
    await expect(
      access.change({ list: 'allow', peerIds: [a], remove: false, force: false }),
    ).rejects.toMatchObject({ code: 'ERR_OPTION_INVALID', details: { members: 'B' } })
    expect(access.isAllowed(b)).toBe(true)
    expect(
      await access.change({ list: 'allow', peerIds: [a], remove: false, force: true }),
    ).toMatchObject({ isExclusive: true, refused: [{ name: 'B' }] })
    expect([access.isAllowed(a), access.isAllowed(b), access.isAllowed(c)]).toEqual([
      true,
      false,
      false,
    ])
  })

  it('do not count a failed member as disconnected', async () => {
    const { access } = await open(none, [a, b], [b])
    expect(
      await access.change({ list: 'allow', peerIds: [a], remove: false, force: false }),
    ).toMatchObject({ isExclusive: true, refused: [{ name: 'B' }] })
  })

  it('keep entries of options fixed, and prefer deny to allow', async () => {
    const { access } = await open({ allow: [a, b], deny: [b] })
    expect([access.isAllowed(a), access.isAllowed(b), access.isAllowed(c)]).toEqual([
      true,
      false,
      false,
    ])
    await expect(
      access.change({ list: 'deny', peerIds: [b], remove: true, force: false }),
    ).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
      nextStep: expect.stringContaining('--deny-peer') as string,
    })
    await expect(
      access.change({ list: 'deny', peerIds: [self], remove: false, force: true }),
    ).rejects.toMatchObject({ message: 'a node cannot deny itself' })
  })

  it.each([
    ['no JSON', '{'],
    ['another form', '[]'],
    ['no PeerIds', '{"allow":[],"deny":["x"]}'],
  ])('are not treated as empty when the file contains %s', async (_what, content) => {
    await writeFile(join(folder, 'peers.json'), content, { mode: 0o600 })
    await expect(open()).rejects.toMatchObject({ code: 'ERR_DATA_DIR_UNUSABLE' })
  })
})

describe('a node that refuses a peer', () => {
  const isAllowed = (peerId: string): boolean => peerId !== a
  const signed = (peerId: string): { record: MemberRecord; envelope: Uint8Array } => ({
    record: createTestRecord(peerId),
    envelope: new Uint8Array(1),
  })

  it('sends no accusation of the peer, and relays other news', () => {
    const record: Update = { kind: 'record', signed: signed(a) }
    const updates = [
      claimUpdate('suspect', a, 1, b),
      claimUpdate('failed', a, 1, b),
      claimUpdate('removed', a, 1, b),
      record,
      claimUpdate('suspect', b, 1, c),
    ]
    expect(withoutDeniedUpdates(updates, isAllowed)).toEqual(updates.slice(2))
    const entries: SyncEntry[] = [
      { signed: signed(a), state: 'failed', leave: null },
      { signed: signed(a), state: 'alive', leave: null },
      { signed: signed(b), state: 'failed', leave: null },
    ]
    expect(withoutDeniedEntries(entries, isAllowed)).toEqual(entries.slice(1))
  })

  it('does not report on the peer, and leaves other packets unchanged', () => {
    const packet: Packet = {
      probe: null,
      updates: [claimUpdate('suspect', b, 1, c)],
      load: null,
      coordinate: null,
      reports: [{ peerId: b, incarnation: 1, verdict: 'dead', evidence: 'probe' }],
    }
    expect(withoutDeniedInPacket(packet, isAllowed)).toBe(packet)
    const about = {
      ...packet,
      reports: [
        ...packet.reports,
        { peerId: a, incarnation: 1, verdict: 'dead' as const, evidence: 'probe' as const },
      ],
    }
    expect(withoutDeniedInPacket(about, isAllowed)).toEqual(packet)
  })
})
