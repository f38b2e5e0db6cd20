/**
 * Detects partitions (extension: SWIM and Lifeguard know single failures only). Many members lost
 * at once have one cause: the network was cut, or a rack lost its power. Nobody inside can tell
 * which, so both are reported as a suspected partition, with the sizes of both sides.
 *
 * The monitor receives joins, failures and leaves, and keeps the members lost within a window that
 * covers the spread of detection. Members that this node never saw here cannot be lost.
 *
 *   closed ──many lost within the window──▶ open ──nearly all back, for the dwell──▶ healed
 *                                            │ └──none back, all removed or forgotten──▶ ended
 *                                            └──settled──▶ suspected (reported)
 *
 * - Opens when at least PARTITION_LOSSES_MIN members, and PARTITION_LOSS_RATIO_MIN of those that
 *   were here, were lost within `windowMs`. In a mesh of two, the loss of the other is a plain
 *   failure.
 * - Grows with each loss within `windowMs` after the last one; a later failure is an ordinary one.
 * - Is reported once, when its size has settled, because detection takes time.
 * - Heals when at most PARTITION_STAY_AWAY_RATIO_MAX of the lost stay away for `dwellMs`, so that a
 *   link that comes and goes is one partition that lasts.
 * - Ends unhealed when all lost members have left or were removed, or after `forgetMs`.
 */
import type { MemberEventType } from '../../core/types.ts'
import { Deadlines } from '../../../../base/core/deadlines.ts'

export interface PartitionOptions {
  /**
   * Window within which losses belong together. A larger one covers slower detection, but mistakes
   * unrelated crashes for a partition more often.
   */
  readonly windowMs: number
  /**
   * Time without another loss after which the size is reported, at the latest after five times as
   * long. A larger value gives a more accurate size, but a later report.
   */
  readonly settleMs: number
  /**
   * Time for which nearly all must be back. With a larger value a flapping link makes fewer
   * partitions, but healing is reported later.
   */
  readonly dwellMs: number
  /** Time after which the partition is given up, since membership forgets its members too. */
  readonly forgetMs: number
}

export const PARTITION_LOSSES_MIN = 2
/** Share of the members here at the start of the window, this node included. */
export const PARTITION_LOSS_RATIO_MIN = 0.2
/** Share of the lost that may stay away in a healed partition: some may really have crashed. */
export const PARTITION_STAY_AWAY_RATIO_MAX = 0.1
const settlesMax = 5

export interface PartitionSizes {
  /** Members here, this node included. */
  readonly reachable: number
  /** Members lost and not back. */
  readonly away: number
  /** The most members lost at one time. */
  readonly lost: number
}

export interface OpenPartition extends PartitionSizes {
  /** Counts up from 1 since the start of the node. */
  readonly id: number
  /** Time of the first loss. */
  readonly sinceMs: number
  readonly isReported: boolean
}

export type PartitionEffect = PartitionSizes & { readonly id: number } & (
    | {
        /** Emitted once for each partition, when its size has settled. */
        readonly kind: 'partition-suspected'
        /** From the first loss to the last so far. */
        readonly withinMs: number
      }
    /** More members were lost after the report. */
    | { readonly kind: 'partition-grown' }
    | {
        readonly kind: 'partition-healed' | 'partition-ended'
        /** From the first loss until nearly all were back, or until the end. */
        readonly durationMs: number
      }
  )

interface Partition {
  readonly id: number
  readonly sinceMs: number
  readonly away: Set<string>
  lastLossMs: number
  lost: number
  returned: number
  isReported: boolean
  /** Time since which few enough are away, or null. */
  reunitedMs: number | null
}

export class PartitionMonitor {
  readonly #options: PartitionOptions
  readonly #reachable = new Set<string>()
  /** Members lost within the window outside of a partition, with the time, oldest first. */
  readonly #recent = new Map<string, number>()
  readonly #deadlines = new Deadlines<'settle' | 'dwell' | 'forget'>()
  #partition: Partition | null = null
  #nextId = 1

  constructor(options: PartitionOptions) {
    this.#options = options
  }

  /** The open partition, for health and status. */
  get open(): OpenPartition | null {
    if (this.#partition === null) return null
    const { id, sinceMs, isReported } = this.#partition
    return { id, sinceMs, isReported, ...this.#sizes(this.#partition) }
  }

  /** The id of the open partition if this member was lost in it and is not back. */
  partitionOf(peerId: string): number | null {
    return this.#partition?.away.has(peerId) === true ? this.#partition.id : null
  }

  /** Whether a loss at this moment would belong to the open partition. */
  isSpreading(nowMs: number): boolean {
    return this.#partition !== null && nowMs - this.#partition.lastLossMs <= this.#options.windowMs
  }

  /** Takes a member event. O(1), amortised. */
  handleEvent(
    nowMs: number,
    { type, peerId }: { readonly type: MemberEventType; readonly peerId: string },
  ): PartitionEffect[] {
    if (type === 'member-failed') return this.#handleLost(nowMs, peerId)
    if (type !== 'member-joined' && type !== 'member-left') return []
    if (type === 'member-joined') this.#reachable.add(peerId)
    else this.#reachable.delete(peerId)
    this.#recent.delete(peerId)
    const partition = this.#partition
    if (partition === null || !partition.away.delete(peerId)) return []
    if (type === 'member-joined') partition.returned++
    return this.#checkEnd(nowMs, partition)
  }

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): PartitionEffect[] {
    const effects: PartitionEffect[] = []
    for (const due of this.#deadlines.takeAllDue(nowMs)) {
      if (this.#partition === null) continue
      if (due === 'settle') effects.push(...this.#report(this.#partition))
      else {
        const kind = due === 'forget' ? 'partition-ended' : 'partition-healed'
        effects.push(...this.#close(nowMs, this.#partition, kind))
      }
    }
    return effects
  }

  #handleLost(nowMs: number, peerId: string): PartitionEffect[] {
    if (!this.#reachable.delete(peerId)) return []
    for (const [recent, atMs] of this.#recent) {
      if (nowMs - atMs <= this.#options.windowMs) break
      this.#recent.delete(recent)
    }
    if (this.#partition !== null && this.isSpreading(nowMs))
      return this.#grow(nowMs, this.#partition, [peerId])
    this.#recent.set(peerId, nowMs)
    const before = 1 + this.#reachable.size + this.#recent.size
    if (this.#recent.size < Math.max(PARTITION_LOSSES_MIN, PARTITION_LOSS_RATIO_MIN * before))
      return []
    const lost = [...this.#recent.keys()]
    const sinceMs = Math.min(...this.#recent.values())
    this.#recent.clear()
    this.#partition ??= this.#open(nowMs, sinceMs)
    return this.#grow(nowMs, this.#partition, lost)
  }

  #open(nowMs: number, sinceMs: number): Partition {
    this.#deadlines.set('forget', nowMs + this.#options.forgetMs)
    return {
      id: this.#nextId++,
      sinceMs,
      away: new Set(),
      lastLossMs: nowMs,
      lost: 0,
      returned: 0,
      isReported: false,
      reunitedMs: null,
    }
  }

  #grow(nowMs: number, partition: Partition, peerIds: readonly string[]): PartitionEffect[] {
    const { id, away, sinceMs, lost, isReported } = partition
    for (const peerId of peerIds) away.add(peerId)
    partition.lost = Math.max(lost, away.size)
    partition.lastLossMs = nowMs
    if (!this.#isReunited(partition)) {
      partition.reunitedMs = null
      this.#deadlines.delete('dwell')
    }
    if (isReported)
      return away.size > lost ? [{ kind: 'partition-grown', id, ...this.#sizes(partition) }] : []
    const { settleMs } = this.#options
    const atMs = Math.min(nowMs + settleMs, sinceMs + settlesMax * settleMs)
    this.#deadlines.set('settle', Math.max(nowMs, atMs))
    return []
  }

  /** Checks whether the partition is over, after a lost member returned or left. */
  #checkEnd(nowMs: number, partition: Partition): PartitionEffect[] {
    if (!this.#isReunited(partition)) return []
    if (partition.returned === 0)
      return partition.away.size === 0 ? this.#close(nowMs, partition, 'partition-ended') : []
    partition.reunitedMs ??= nowMs
    if (this.#deadlines.atMs('dwell') === undefined)
      this.#deadlines.set('dwell', nowMs + this.#options.dwellMs)
    return []
  }

  #isReunited({ away, lost }: Partition): boolean {
    return away.size <= Math.floor(PARTITION_STAY_AWAY_RATIO_MAX * lost)
  }

  #report(partition: Partition): PartitionEffect[] {
    if (partition.isReported) return []
    partition.isReported = true
    const { id, lastLossMs, sinceMs } = partition
    const withinMs = lastLossMs - sinceMs
    return [{ kind: 'partition-suspected', id, withinMs, ...this.#sizes(partition) }]
  }

  #close(
    nowMs: number,
    partition: Partition,
    kind: 'partition-healed' | 'partition-ended',
  ): PartitionEffect[] {
    const { id, reunitedMs, sinceMs } = partition
    const durationMs = (reunitedMs ?? nowMs) - sinceMs
    const effects = this.#report(partition)
    effects.push({ kind, id, durationMs, ...this.#sizes(partition) })
    this.#partition = null
    this.#deadlines.clear()
    return effects
  }

  #sizes({ away, lost }: Partition): PartitionSizes {
    return { reachable: 1 + this.#reachable.size, away: away.size, lost }
  }
}
