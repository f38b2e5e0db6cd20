/**
 * Runs coordination groups of several nodes in one process, with real disks, streams in memory, and
 * virtual time that waits for the disks.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_PACE } from '../../src/coordination/raft/core/pace.ts'
import { createRandom } from '../../src/base/core/random.ts'
import { markOf } from '../../src/coordination/group/foreign-groups.ts'
import { MeshGroup } from '../../src/coordination/group/mesh-group.ts'
import type { ManagedMember } from '../../src/coordination/voters/voter-manager.ts'
import { Listeners } from '../../src/base/listeners.ts'
import type { CoordinationListener } from '../../src/coordination/coordination.ts'
import type { ByteStream, PeerStreams } from '../../src/base/streams/streams.ts'
import { turn, VirtualClock } from './clock.ts'
import { createRecordingLog } from './log.ts'
import { memoryStreamPair } from './memory-byte-stream.ts'

const STEP_MS = 20

export interface GroupNode {
  readonly peerId: string
  readonly group: MeshGroup
  readonly log: ReturnType<typeof createRecordingLog>
  readonly events: string[]
}

interface Running extends GroupNode {
  readonly dataDir: string
  accept: ((stream: ByteStream) => void) | null
}

export class GroupMesh {
  readonly clock = new VirtualClock()
  readonly #folder: string
  readonly #running = new Map<string, Running>()
  readonly #members = new Map<string, ManagedMember & { awaySinceMs: number | null }>()
  readonly #streams = new Set<{ readonly ends: readonly string[]; readonly stream: ByteStream }>()
  readonly #random = createRandom(7)

  private constructor(folder: string) {
    this.#folder = folder
  }

  static async create(): Promise<GroupMesh> {
    return new GroupMesh(await mkdtemp(join(tmpdir(), 'reedbase-group-')))
  }

  /** Starts a node, or restarts it with its data. */
  async start(peerId: string, site: Partial<ManagedMember> = {}): Promise<GroupNode> {
    const { clock } = this
    const log = createRecordingLog()
    const events: string[] = []
    const node: Running = {
      peerId,
      log,
      events,
      dataDir: join(this.#folder, peerId),
      accept: null,
      group: new MeshGroup({
        selfPeerId: peerId,
        dataDir: join(this.#folder, peerId),
        clock,
        random: this.#random,
        log,
        pace: DEFAULT_PACE,
        streams: this.#streamsOf(peerId),
        addressesOf: (other) => [other],
        probePort: ([other = '']) =>
          Promise.resolve(this.#running.has(other) ? ('open' as const) : ('refused' as const)),
        listeners: new Listeners<CoordinationListener>(log),
        members: () => this.#membersSeenBy(peerId),
        onGroup: (event) => void (event === null ? 0 : events.push(event)),
      }),
    }
    this.#running.set(peerId, node)
    const record = { datacenter: 'one', rack: '', capacity: 1, name: peerId, coordination: null }
    const place = { ...record, ...site }
    const health = { isSteady: true, isFlapping: false }
    const state = { ...health, isGone: false, wasRemoved: false, awayMs: 0 }
    this.#members.set(peerId, { peerId, ...state, ...place, awaySinceMs: null })
    await node.group.start()
    for (const other of this.#running.values()) if (other !== node) other.group.handleJoined(peerId)
    return node
  }

  /** Ends the process of a node. `left`: it announces its departure first. */
  async end(peerId: string, how: 'killed' | 'left'): Promise<void> {
    const node = this.#running.get(peerId)
    if (node === undefined) return
    this.#running.delete(peerId)
    this.#markAway(peerId, how)
    for (const { ends, stream } of this.#streams)
      if (ends.includes(peerId)) stream.abort(new Error(`${peerId} has ended`))
    await node.group.stop()
  }

  /** The node says farewell, and goes on until `end`. */
  leave(peerId: string): void {
    this.#markAway(peerId, 'left')
  }

  /** Drops a node that has ended from the members, as a reboot of the others may. */
  forget(peerId: string): void {
    this.#members.delete(peerId)
  }

  dataDirOf(peerId: string): string {
    return join(this.#folder, peerId)
  }

  /** Deletes the data of a node that has ended. */
  async loseDisk(peerId: string): Promise<void> {
    await rm(join(this.#folder, peerId), { recursive: true })
  }

  /** Advances the time in small steps, each after the disks have finished the last one. */
  async pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      this.clock.advance(Math.min(STEP_MS, ms - passedMs))
      for (let quietTurns = 0; quietTurns < 8; quietTurns++) {
        await turn()
        if (isDiskBusy()) quietTurns = 0
      }
    }
  }

  async until(what: string, holds: () => boolean, ms = 120_000): Promise<void> {
    for (let passedMs = 0; !holds(); passedMs += STEP_MS) {
      if (passedMs > ms) throw new Error(`never came within ${ms} ms: ${what}`)
      await this.pass(STEP_MS)
    }
  }

  async close(): Promise<void> {
    for (const peerId of [...this.#running.keys()]) await this.end(peerId, 'killed')
    await rm(this.#folder, { recursive: true, force: true })
  }

  #markAway(peerId: string, how: 'killed' | 'left'): void {
    const member = this.#members.get(peerId)
    if (member === undefined) return
    const awaySinceMs = this.clock.nowMs()
    this.#members.set(peerId, { ...member, isSteady: false, isGone: how === 'left', awaySinceMs })
  }

  /** A node that leaves is still up for itself. */
  #membersSeenBy(self: string): ManagedMember[] {
    return Array.from(this.#members.values(), ({ awaySinceMs, ...member }) => {
      const group = this.#running.get(member.peerId)?.group.belonging.group
      const coordination = group ? markOf(group.id) : null
      return awaySinceMs === null || member.peerId === self
        ? { ...member, coordination, isGone: false, awayMs: 0 }
        : { ...member, coordination, awayMs: Math.max(1, this.clock.nowMs() - awaySinceMs) }
    })
  }

  #streamsOf(self: string): PeerStreams {
    const open = (peerId: string): Promise<ByteStream> => {
      const accept = this.#running.get(peerId)?.accept
      if (accept === undefined || accept === null || !this.#running.has(self))
        return Promise.reject(new Error(`${peerId} does not answer`))
      const { a, b } = memoryStreamPair({
        remoteOfA: { kind: 'peer', peerId },
        remoteOfB: { kind: 'peer', peerId: self },
      })
      this.#streams.add({ ends: [self, peerId], stream: a })
      accept(b)
      return Promise.resolve(a)
    }
    return {
      open,
      openDirect: open,
      handle: (_protocol, handler) => {
        const node = this.#running.get(self)
        if (node !== undefined) node.accept = handler
        return Promise.resolve()
      },
    }
  }
}

/** Reports whether a file operation of this process is under way. */
function isDiskBusy(): boolean {
  return process.getActiveResourcesInfo().some((kind) => /^(?:FSReq|CloseReq)/.test(kind))
}
