/** The driver between the real machine, the real codecs and signatures, and a mesh in memory. */
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { MemberAddresses } from '../../../../src/mesh/membership/addresses/member-addresses.ts'
import { Membership } from '../../../../src/mesh/membership/core/membership.ts'
import { parseMembershipOptions } from '../../../../src/mesh/membership/core/options.ts'
import type {
  MemberEvent,
  MemberRecord,
  Update,
} from '../../../../src/mesh/membership/core/types.ts'
import { createRandom } from '../../../../src/base/core/random.ts'
import { Listeners } from '../../../../src/base/listeners.ts'
import {
  MembershipDriver,
  type MembershipDriverDeps,
  type MemberListener,
} from '../../../../src/mesh/membership/driver.ts'
import {
  decodeAnnouncement,
  encodeAnnouncement,
} from '../../../../src/mesh/membership/wire/codec.ts'
import {
  createRecordVerifier,
  type RecordSigner,
} from '../../../../src/mesh/membership/wire/signatures.ts'
import { claimUpdate, createTestRecord, createTestSigner } from '../../../support/member-records.ts'
import { MemoryDatagramNetwork } from '../../../support/memory-datagrams.ts'
import { settle, until, VirtualClock } from '../../../support/clock.ts'
import { OldPeers } from '../../../../src/mesh/membership/access/old-peers.ts'
import { silentLog } from '../../../support/log.ts'

class Node {
  readonly events: MemberEvent[] = []
  readonly published: Uint8Array[] = []
  subscribers: string[] = []
  readonly wanted: string[][] = []
  readonly driver: MembershipDriver
  readonly membership: Membership
  readonly record: MemberRecord
  port: 'open' | 'refused' | 'silent' | null = 'open'
  handleSyncRequest: (from: string, bytes: Uint8Array) => Uint8Array | Promise<Uint8Array> = () =>
    new Uint8Array()
  handleConnection: Parameters<MembershipDriverDeps['mesh']['onConnection']>[0] = () => undefined

  /** The peers whose connections were checked for a stall. */
  readonly checked: string[] = []
  readonly pinged: string[] = []
  readonly blockUdp: () => unknown

  constructor(world: World, signer: RecordSigner, name: string, fields: Partial<MemberRecord>) {
    const datagrams = world.datagrams.open({ peerId: signer.peerId })
    this.blockUdp = () => datagrams.close()
    const { host, port, publicKey, epoch } = datagrams.local
    this.record = createTestRecord(signer.peerId, {
      name,
      udpHost: host,
      udpPort: port,
      datagramPublicKey: publicKey,
      datagramEpoch: epoch,
      incarnation: 100,
      ...fields,
    })
    this.membership = new Membership({
      record: this.record,
      options: parseMembershipOptions(),
      random: createRandom(port),
      packetBudgetBytes: datagrams.payloadBytesMax,
      signRecord: (record) => signer.signRecord(record),
      signLeave: (_peerId, incarnation) => signer.signLeave(incarnation),
    })
    const listeners = new Listeners<MemberListener>(silentLog)
    listeners.add({
      handleEvent: (event) => {
        this.events.push(event)
      },
    })
    this.driver = new MembershipDriver({
      membership: this.membership,
      datagrams,
      clock: world.clock,
      random: createRandom(port),
      log: silentLog,
      mayRemove: () => true,
      oldPeers: new OldPeers({
        incarnationOf: () => undefined,
        handleChange: () => undefined,
        clock: world.clock,
        log: silentLog,
      }),
      verifier: createRecordVerifier(),
      addresses: new MemberAddresses({
        datagrams,
        mesh: {
          setMembers: (members) => {
            this.wanted.push(members.map(({ peerId }) => peerId))
          },
          remoteEnds: () => ({}),
          replaceStalled: () => Promise.resolve(),
          findListener: () => Promise.resolve(null),
        },
        hostAddresses: () => [],
        onReached: () => undefined,
        clock: world.clock,
        log: silentLog,
      }),
      mesh: {
        publish: (_topic, bytes) => {
          this.published.push(bytes)
          return Promise.resolve()
        },
        subscribers: () => this.subscribers,
        request: async (peerId, _protocol, bytes) => {
          const peer = world.nodes.find(({ record }) => record.peerId === peerId)
          if (peer === undefined) throw new Error('unreachable')
          return await peer.handleSyncRequest(this.record.peerId, bytes)
        },
        onRequest: (_protocol, _bytesMax, handler) => {
          this.handleSyncRequest = handler
          return Promise.resolve()
        },
        onConnection: (handler) => {
          this.handleConnection = handler
        },
        connectedPeers: () => [],
        ping: (peerId) => {
          this.pinged.push(peerId)
          return Promise.resolve(1)
        },
        hangUp: () => Promise.resolve(),
        replaceStalled: (peerId) => {
          this.checked.push(peerId)
          return Promise.resolve()
        },
      },
      isAllowed: () => true,
      probePort: () => Promise.resolve(this.port),
      listeners,
    })
  }

  states(): string[] {
    return this.membership
      .members()
      .map(({ signed, state }) => `${signed.record.name} ${state}`)
      .sort()
  }
}

interface World {
  readonly clock: VirtualClock
  readonly datagrams: MemoryDatagramNetwork
  readonly nodes: Node[]
}

let world: World
let signers: RecordSigner[]
beforeEach(async () => {
  signers = await Promise.all([1, 2, 3, 4].map((seed) => createTestSigner(seed)))
  world = { clock: new VirtualClock(), datagrams: new MemoryDatagramNetwork(), nodes: [] }
  // Wall time zero would make every announcement as old as the epoch.
  world.clock.advance(1_000_000)
})

async function startNode(
  index: number,
  name: string,
  fields: Partial<MemberRecord> = {},
): Promise<Node> {
  const node = new Node(world, signers[index] as RecordSigner, name, fields)
  world.nodes.push(node)
  await node.driver.start()
  return node
}

async function pair(): Promise<[Node, Node]> {
  const a = await startNode(0, 'a')
  const b = await startNode(1, 'b')
  expect(await b.driver.sync(a.record.peerId)).toBe(true)
  a.driver.becomeAlive()
  b.driver.becomeAlive()
  return [a, b]
}

/** Virtual seconds, with the microtasks of each. */
async function run(seconds: number): Promise<void> {
  for (let i = 0; i < seconds * 20; i++) {
    world.clock.advance(50)
    await settle(1)
  }
}

describe('two leaves', () => {
  let hub: Node, a: Node, b: Node
  beforeEach(async () => {
    for (const [index, name] of ['hub', 'a', 'b', 'hub2'].entries())
      await startNode(index, name, {
        databases: [],
        role: name.startsWith('hub') ? 'data' : 'application',
      })
    ;[hub, a, b] = world.nodes as [Node, Node, Node]
    for (const node of world.nodes) {
      if (node !== hub) await node.driver.sync(hub.record.peerId)
      node.driver.becomeAlive()
    }
    await run(10)
  })

  it('check each other as soon as a hub reports a broken connection', async () => {
    hub.handleConnection({ peerId: b.record.peerId, kind: 'closed', clean: false })
    await run(0.1)
    expect(a.membership.counters.watches).toBe(1)
    expect(a.states()).toContain('b alive')
  })

  it('spend no gossip tick on a leave', async () => {
    const before = a.membership.counters.gossipPacketsSent
    b.driver.leave()
    await run(2)
    expect(a.states()).toContain('b left')
    expect(a.membership.counters.gossipPacketsSent).toBe(before)
  })

  it('dial each other only when datagrams fail', async () => {
    expect(a.pinged).toEqual([])
    b.blockUdp()
    a.driver.probe(b.record.peerId)
    await run(1)
    expect(a.pinged).toContain(b.record.peerId)
  })

  it('make no hub relay a message that has reached all hubs', () => {
    b.subscribers = world.nodes.map(({ record }) => record.peerId)
    const verdict = (): string => {
      b.driver.updateSelf({ capacity: b.subscribers.length })
      return hub.driver.handleAnnouncement(b.record.peerId, b.published.at(-1) as Uint8Array)
    }
    expect(verdict()).toBe('keep')
    b.subscribers.pop()
    expect(verdict()).toBe('accept')
  })
})

describe('joining', () => {
  it('exchanges tables, so that both sides know each other and stay connected', async () => {
    const [a, b] = await pair()
    expect([a.states(), b.states()]).toEqual([['b alive'], ['a alive']])
    expect(a.wanted.at(-1)).toEqual([b.record.peerId])
    await run(5)
    expect([a.states(), b.states()]).toEqual([['b alive'], ['a alive']])
    expect(a.membership.counters.acksReceived).toBeGreaterThan(0)
  })

  it('shares a sync that is under way', async () => {
    const a = await startNode(0, 'a')
    const b = await startNode(1, 'b')
    expect(
      await Promise.all([b.driver.sync(a.record.peerId), b.driver.sync(a.record.peerId)]),
    ).toEqual([true, true])
    expect(b.driver.counters.syncs).toBe(1)
  })

  it('counts a failure and throws nothing when the peer does not respond', async () => {
    const a = await startNode(0, 'a')
    expect(await a.driver.sync('nobody')).toBe(false)
    expect(a.driver.counters.syncFailures).toBe(1)
  })
})

describe('a member that refutes a suspicion', () => {
  it.each([
    [1, 0],
    [6, 1],
  ])('after %i s has its connections checked %i times', async (seconds, checks) => {
    // An unconfirmed suspicion lasts longer where another member could confirm it.
    const [a, b] = await pair()
    const c = await startNode(2, 'c')
    await c.driver.sync(a.record.peerId)
    c.driver.becomeAlive()
    await run(3)
    const cut = vi.spyOn(world.datagrams, 'deliver').mockReturnValue()
    for (let step = 0; step < 100 && !a.states().includes('b suspect'); step++) await run(0.1)
    await run(seconds)
    cut.mockRestore()
    await run(3)
    expect(a.states()).toContain('b alive')
    expect(a.checked.filter((peerId) => peerId === b.record.peerId)).toHaveLength(checks)
  })
})

describe('a member that vanishes', () => {
  it('is probed at once when its connection closes without a goodbye, then suspected and failed', async () => {
    const [a, b] = await pair()
    await run(3)
    b.driver.stop()
    world.nodes.splice(world.nodes.indexOf(b), 1)
    world.datagrams.remove(b.record.udpPort)
    a.handleConnection({ peerId: b.record.peerId, kind: 'closed', clean: false })
    await run(15)
    expect(a.events.map(({ type }) => type)).toEqual([
      'member-joined',
      'member-suspected',
      'member-failed',
    ])
    expect(a.events[1]?.reason).toContain('closed without a goodbye')
  })

  it.each(['closed', 'refused'] as const)(
    'whose port refuses connections is failed at once, when its connection or a dial was %s',
    async (kind) => {
      const [a, b] = await pair()
      await run(3)
      b.driver.stop()
      world.nodes.splice(world.nodes.indexOf(b), 1)
      world.datagrams.remove(b.record.udpPort)
      a.port = 'refused'
      a.handleConnection({ peerId: b.record.peerId, kind, clean: false })
      await run(1)
      expect(a.events.map(({ type, evidence }) => [type, evidence])).toEqual([
        ['member-joined', null],
        ['member-suspected', 'refused'],
        ['member-failed', 'refused'],
      ])
    },
  )

  it('is not suspected after its leave message', async () => {
    const [a, b] = await pair()
    await run(2)
    b.driver.leave()
    await until('the leave to arrive', () => {
      world.clock.advance(50)
      return a.states().includes('b left')
    })
    expect(a.events.map(({ type }) => type)).toEqual(['member-joined', 'member-left'])
    expect(a.wanted.at(-1)).toEqual([])
  })
})

describe('an announcement', () => {
  const record = (index: number, fields: Partial<MemberRecord> = {}): Update => {
    const signer = signers[index] as RecordSigner
    return {
      kind: 'record',
      signed: signer.signRecord(createTestRecord(signer.peerId, { name: 'c', ...fields })),
    }
  }
  const announce = (updates: readonly Update[], atWallMs = world.clock.wallMs()): Uint8Array =>
    encodeAnnouncement({ updates, atWallMs })
  const peerIdOf = (index: number): string => (signers[index] as RecordSigner).peerId

  it('of a new member is accepted and relayed when the member signed it', async () => {
    const [a] = await pair()
    expect(a.driver.handleAnnouncement(peerIdOf(2), announce([record(2)]))).toBe('accept')
    expect(a.states()).toContain('c alive')
  })

  it('is relayed only if its author has not sent it to every living member', async () => {
    const [a, b] = await pair()
    const verdictWith = (recipients: number) =>
      a.driver.handleAnnouncement(
        b.record.peerId,
        encodeAnnouncement({ updates: [record(2)], atWallMs: world.clock.wallMs(), recipients }),
      )
    expect([0, 1, 2].map(verdictWith)).toEqual(['accept', 'accept', 'keep'])
  })

  it.each([
    [1, 'accept'],
    [2, 'keep'],
  ])(
    'of a leave message that %i of 2 members got has the verdict %s',
    async (recipients, verdict) => {
      const [a, b] = await pair()
      a.driver.handleAnnouncement(peerIdOf(2), announce([record(2)]))
      const leave = (signers[1] as RecordSigner).signLeave(b.record.incarnation)
      const leaveMessage = encodeAnnouncement({
        updates: [{ kind: 'left', leave }],
        atWallMs: world.clock.wallMs(),
        recipients,
      })
      expect(a.driver.handleAnnouncement(b.record.peerId, leaveMessage)).toBe(verdict)
      expect(a.states()).toEqual(['b left', 'c alive'])
    },
  )

  it('counts the living members among the subscribers as its recipients', async () => {
    const [a, b] = await pair()
    a.subscribers = [b.record.peerId, peerIdOf(2)]
    a.driver.updateSelf({ rack: 'r2' })
    expect(decodeAnnouncement(a.published.at(-1)!, createRecordVerifier())).toMatchObject({
      value: { recipients: 1 },
    })
  })

  it('of a stranger about others is ignored', async () => {
    const [a, b] = await pair()
    const lie = announce([
      claimUpdate('failed', b.record.peerId, b.record.incarnation, peerIdOf(2)),
    ])
    expect(a.driver.handleAnnouncement(peerIdOf(2), lie)).toBe('ignore')
    expect(a.states()).toEqual(['b alive'])
    expect(a.driver.counters.announcementsFromStrangers).toBe(1)
  })

  it('is ignored when its time is old or far ahead', async () => {
    const [a, b] = await pair()
    for (const atWallMs of [world.clock.wallMs() - 121_000, world.clock.wallMs() + 121_000]) {
      expect(a.driver.handleAnnouncement(b.record.peerId, announce([record(2)], atWallMs))).toBe(
        'ignore',
      )
    }
    expect(a.driver.counters.announcementsStale).toBe(2)
    expect(a.states()).toEqual(['b alive'])
  })

  it('is rejected when it does not decode', async () => {
    const [a, b] = await pair()
    expect(a.driver.handleAnnouncement(b.record.peerId, new Uint8Array([1, 2, 3, 255]))).toBe(
      'reject',
    )
    expect(a.driver.counters.announcementsMalformed).toBe(1)
  })

  it('is not accepted or relayed with an invalid signature', async () => {
    const [a, b] = await pair()
    const forged = record(2) as Extract<Update, { kind: 'record' }>
    const envelope = Uint8Array.from(forged.signed.envelope)
    envelope[envelope.length - 1] = (envelope.at(-1) ?? 0) ^ 1
    expect(
      a.driver.handleAnnouncement(
        b.record.peerId,
        announce([{ kind: 'record', signed: { ...forged.signed, envelope } }]),
      ),
    ).toBe('ignore')
    expect(a.states()).toEqual(['b alive'])
    expect(a.driver.counters.updatesUnverified).toBe(1)
  })

  it('cannot raise another member’s incarnation', async () => {
    const [a, b] = await pair()
    const c = record(2)
    a.driver.handleAnnouncement(peerIdOf(2), announce([c]))
    a.driver.handleAnnouncement(
      peerIdOf(2),
      announce([claimUpdate('failed', b.record.peerId, b.record.incarnation + 50, peerIdOf(2))]),
    )
    expect(a.states()).toContain('b alive')
    expect(a.membership.member(b.record.peerId)?.signed.record.incarnation).toBe(
      b.record.incarnation,
    )
  })
})
