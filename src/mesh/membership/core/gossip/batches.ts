/**
 * Joins the reports and verdicts of a mass failure into fewer datagrams (extension). Each death
 * costs some 90 reports and three verdicts to every member, and on busy hosts that work decides
 * when the last member knows.
 *
 * While several connections have just broken, findings about ports that refuse wait for half a
 * gossip interval. Probes, refutations and reports that a member is well never wait. A batch
 * carries no queued news, which consists of suspicions that its verdicts are about to replace.
 *
 * Bounds: one verdict a subject, and one report a subject and observer.
 */
import type { SharedState } from '../shared-state.ts'
import type { FailedUpdate, Packet, Report } from '../types.ts'
import { REPORT_BYTES, updateBytes } from './dissemination.ts'

/** Reports taken from one packet. */
export const REPORTS_MAX = 16
/** Members with a broken connection that make a mass failure. */
const BROKEN_MIN = 3
/** In a smaller mesh, waiting costs more time than the datagrams. */
const MEMBERS_MIN = 32

const EMPTY: Packet = { probe: null, updates: [], load: null, reports: [], coordinate: null }

export class Batches {
  readonly #shared: SharedState
  readonly #roomBytes: number
  /** By recipient, then by subject. */
  readonly #reports = new Map<string, Map<string, Report>>()
  readonly #verdicts = new Map<string, FailedUpdate>()
  #holdsUntilMs = -Infinity

  constructor(shared: SharedState, roomBytes: number) {
    this.#shared = shared
    this.#roomBytes = roomBytes
  }

  /** A connection has broken, and its member is in doubt until `untilMs`. */
  handleBroken(nowMs: number, untilMs: number): void {
    const { items } = this.#shared.table.active
    const broken = items.filter(({ doubtedUntilMs }) => nowMs < doubtedUntilMs)
    if (items.length >= MEMBERS_MIN && broken.length >= BROKEN_MIN) this.#holdsUntilMs = untilMs
  }

  /** Returns false if the caller must send the report now. It replaces a waiting one either way. */
  holdReport(nowMs: number, to: string, report: Report): boolean {
    const held = this.#reports.get(to) ?? new Map<string, Report>()
    held.delete(report.peerId)
    if (!this.#hold(nowMs, report)) return false
    this.#reports.set(to, held.set(report.peerId, report))
    return true
  }

  /** Returns false if the caller must send the verdict now. */
  holdVerdict(nowMs: number, verdict: FailedUpdate): boolean {
    if (!this.#hold(nowMs, verdict)) return false
    this.#verdicts.set(verdict.peerId, verdict)
    return true
  }

  /** Sends all findings that their subjects have not refuted meanwhile. */
  flush(nowMs: number): void {
    const { table, counters } = this.#shared
    const reportsMax = Math.min(REPORTS_MAX, Math.floor(this.#roomBytes / REPORT_BYTES))
    for (const [to, held] of this.#reports)
      for (const reports of this.#pack(held, () => 1, reportsMax))
        this.#shared.emit({ kind: 'send', to, packet: { ...EMPTY, reports } })
    // A member whose connection has broken is probably dead, too. Otherwise gossip reaches it.
    const recipients = table.active.items.filter(({ doubtedUntilMs }) => nowMs >= doubtedUntilMs)
    for (const updates of this.#pack(this.#verdicts, updateBytes, this.#roomBytes)) {
      const packet = { ...EMPTY, updates }
      counters.updatesSent += recipients.length * updates.length
      for (const { peerId } of recipients) this.#shared.emit({ kind: 'send', to: peerId, packet })
    }
    this.clear()
  }

  clear(): void {
    this.#reports.clear()
    this.#verdicts.clear()
  }

  #hold(nowMs: number, { evidence }: Report | FailedUpdate): boolean {
    if (nowMs >= this.#holdsUntilMs || evidence !== 'refused') return false
    const { deadlines, options } = this.#shared
    if (deadlines.atMs('batch') === undefined)
      deadlines.set('batch', nowMs + options.gossipIntervalMs / 2)
    return true
  }

  *#pack<Finding extends Report | FailedUpdate>(
    held: ReadonlyMap<string, Finding>,
    sizeOf: (finding: NoInfer<Finding>) => number,
    sizeMax: number,
  ): Generator<Finding[]> {
    let batch: Finding[] = []
    let size = 0
    for (const finding of held.values()) {
      if (this.#shared.table.get(finding.peerId)?.incarnation !== finding.incarnation) continue
      if (batch.length > 0 && size + sizeOf(finding) > sizeMax) {
        yield batch
        batch = []
        size = 0
      }
      batch.push(finding)
      size += sizeOf(finding)
    }
    if (batch.length > 0) yield batch
  }
}
