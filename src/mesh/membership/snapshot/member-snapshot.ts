/**
 * `members.json`: the addresses of known members, so that a node finds the mesh again without a
 * seed, and the time since when it has its name. The file need not be right: members prove their
 * identity in the handshake, and a node starts without it.
 */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import { cleanShownName } from '../../../base/name-forms.ts'
import { isMissing, writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { isMapping, isListOf } from '../../../base/json-fields.ts'
import { isCount } from '../wire/decoding.ts'
import { Alarm } from '../../../base/time/alarm.ts'
import type { StoredRecord } from './member-records.ts'

const fileName = 'members.json'
const version = 1
/** Room for 64 members with 8 addresses of 256 characters. */
const bytesMax = 256 << 10
export const SNAPSHOT_MEMBERS_MAX = 64
/** Running time of this node after which it forgets an absent member. */
export const SNAPSHOT_AGE_MS_MAX = 7 * 24 * 3_600_000
const addressesMax = 8
const charactersMax = 256
/** Shortest time between two writes, unless a member has joined or left. */
const writeIntervalMs = 10_000
/** Time to wait for more changes, which come in bursts. */
const settleMs = 1_000
/** Time that news gets to reach one more member, which may share this host's cores. */
const newsMsPerMember = 10
/** Time after which the file is written without a change, to update its times. */
const refreshIntervalMs = 3_600_000

export interface SnapshotMember {
  readonly peerId: string
  readonly name: string
  readonly tcpMultiaddrs: readonly string[]
  /** Unix milliseconds when the member was last considered alive. */
  readonly lastSeenWallMs: number
  /**
   * How long this node has run without the member, over all its runs. It is measured by the
   * monotonic clock, so a wrong date cannot change it. Files of older versions omit it.
   */
  readonly absentMs?: number
  /** The member left deliberately. It may return, but is not expected. */
  readonly hasLeft: boolean
}

export interface MemberSnapshot {
  /** Name of this node. */
  readonly name: string
  /** Unix milliseconds since when it has this name. */
  readonly nameSinceWallMs: number
  readonly members: readonly SnapshotMember[]
  /** The content of `member-records.json`, which is written at the same times. */
  readonly records?: readonly StoredRecord[]
}

/** Reads the file. Null without one, or with a warning for an invalid one. Never throws. */
export async function loadMemberSnapshot(
  folderPath: string,
  { log }: { readonly log: Pick<Log, 'warn'> },
): Promise<MemberSnapshot | null> {
  const path = join(folderPath, fileName)
  try {
    if ((await stat(path)).size > bytesMax) throw new Error('it is far too long')
    const snapshot = parse(await readFile(path, 'utf8'))
    return { ...snapshot, members: newestMembers(snapshot.members) }
  } catch (error) {
    if (!isMissing(error))
      log.warn(
        { path, err: error },
        `${path} is ignored, for it cannot be read: ${(error as Error).message}. This node has to find the mesh by its seeds, or be found`,
      )
    return null
  }
}

/**
 * Replaces the file atomically.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function saveMemberSnapshot(
  folderPath: string,
  { name, nameSinceWallMs, members }: MemberSnapshot,
): Promise<void> {
  await writeFileAtomically(
    join(folderPath, fileName),
    `${JSON.stringify({ version, name, nameSinceWallMs, members: newestMembers(members) }, null, 1)}\n`,
    { mode: 'replace' },
  )
}

export interface SnapshotWriterDeps {
  /** Returns the content to write, including members from earlier runs. */
  readonly collect: () => MemberSnapshot
  readonly save: (snapshot: MemberSnapshot) => Promise<void>
  readonly clock: Clock
  readonly log: Log
}

/** Writes the snapshot after changes and at the end. */
export class SnapshotWriter {
  readonly #deps: SnapshotWriterDeps
  readonly #alarm: Alarm
  /** Time of the last comparison with the written file. */
  #lastCheckMs = -Infinity
  #lastWriteMs = -Infinity
  #written = ''
  #writing: Promise<void> | null = null
  #closed = false
  readonly counters = { snapshotsWritten: 0, snapshotFailures: 0 }

  constructor(deps: SnapshotWriterDeps) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.clock, () => {
      this.#writeIfChanged()
      return null
    })
  }

  /** Schedules a write after a member has joined, changed or gone. */
  handleChange(): void {
    this.#arm(Math.max(this.#deps.clock.nowMs() + settleMs, this.#lastCheckMs + writeIntervalMs))
  }

  /**
   * Schedules a write within a second, for a change that a power cut must not undo. The write costs
   * more than the news of the change, so it first lets the news reach the other `members`.
   */
  handleUrgentChange(members = 0): void {
    const newsMs = Math.min(settleMs / 2, members * newsMsPerMember)
    this.#arm(Math.max(this.#deps.clock.nowMs() + newsMs, this.#lastCheckMs + settleMs))
  }

  /** Writes a change now, and waits for the disk. */
  async flush(): Promise<void> {
    await this.#writing
    if (!this.#closed) this.#writeIfChanged()
    await this.#writing
  }

  /** Writes the current state, then nothing more. */
  async close(): Promise<void> {
    this.#closed = true
    this.#alarm.cancel()
    await this.#writing
    await this.#write(this.#deps.collect())
  }

  #arm(atMs: number): void {
    if (!this.#closed) this.#alarm.set(atMs)
  }

  #writeIfChanged(): void {
    const nowMs = this.#deps.clock.nowMs()
    this.#lastCheckMs = nowMs
    // The last write has not finished.
    if (this.#writing !== null) return this.#arm(nowMs + settleMs)
    const snapshot = this.#deps.collect()
    if (identityOf(snapshot) !== this.#written || nowMs - this.#lastWriteMs >= refreshIntervalMs) {
      this.#writing = this.#write(snapshot).finally(() => {
        this.#writing = null
      })
    }
    this.#arm(nowMs + refreshIntervalMs)
  }

  /** Never throws, so that a node with a full disk goes on. */
  async #write(snapshot: MemberSnapshot): Promise<void> {
    const { save, clock, log } = this.#deps
    this.#lastWriteMs = clock.nowMs()
    try {
      await save(snapshot)
      this.#written = identityOf(snapshot)
      this.counters.snapshotsWritten++
    } catch (error) {
      // Logs one in 60 failures. The next change or the next hour tries again.
      if (this.counters.snapshotFailures++ % 60 === 0)
        log.warn(
          { err: error },
          'the addresses of the members could not be written; after a restart this node needs a seed',
        )
    }
  }
}

/** The content without the times, which always change. */
function identityOf({ name, nameSinceWallMs, members, records = [] }: MemberSnapshot): string {
  return JSON.stringify([
    name,
    nameSinceWallMs,
    members
      .map(({ peerId, name: memberName, tcpMultiaddrs, hasLeft }) => [
        peerId,
        memberName,
        tcpMultiaddrs,
        hasLeft,
      ])
      .sort(),
    records
      .map(({ envelope, removedBy, sinceWallMs }) => [envelope, removedBy, sinceWallMs === null])
      .sort(),
  ])
}

/** The members to keep: those that have not left, then the most recently seen. */
export function newestMembers(members: readonly SnapshotMember[]): SnapshotMember[] {
  return [...members]
    .sort(
      (a, b) =>
        Number(a.hasLeft) - Number(b.hasLeft) ||
        (a.absentMs ?? 0) - (b.absentMs ?? 0) ||
        b.lastSeenWallMs - a.lastSeenWallMs,
    )
    .slice(0, SNAPSHOT_MEMBERS_MAX)
}

function parse(text: string): MemberSnapshot {
  const value = JSON.parse(text) as unknown
  if (!isMapping(value) || value['version'] !== version) throw new Error('it is not of version 1')
  const { name, nameSinceWallMs, members } = value
  if (!isShortText(name) || !isCount(nameSinceWallMs))
    throw new Error('the name of this node is malformed')
  if (!isListOf(members, isMember, SNAPSHOT_MEMBERS_MAX)) throw new Error('a member is malformed')
  return {
    name,
    nameSinceWallMs,
    members: members.map((member) => ({ ...member, name: cleanShownName(member.name) })),
  }
}

function isMember(value: unknown): value is SnapshotMember {
  if (!isMapping(value)) return false
  const { peerId, name, tcpMultiaddrs, lastSeenWallMs, absentMs = 0, hasLeft } = value
  return (
    isShortText(peerId) &&
    isShortText(name) &&
    isCount(lastSeenWallMs) &&
    isCount(absentMs) &&
    typeof hasLeft === 'boolean' &&
    isListOf(tcpMultiaddrs, isShortText, addressesMax)
  )
}

function isShortText(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && value.length <= charactersMax
}
