/**
 * The connections that a session has left for another server. They stay parked in their pools, so
 * anybody who needs one takes it. Otherwise the session finds its own again, with its prepared
 * statements and its `currval()`, and without a reset.
 */
import { MeshError } from '../../base/errors.ts'
import type { Access } from '../../engines/engine.ts'
import {
  NO_RECEIVER,
  type LinkReceiver,
  type ServerLink,
} from '../../engines/postgres/links/server-link.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { leadingReport } from '../failures/report.ts'
import type { Target } from './server-targets.ts'

/** Refusals of a connection for writes that one for reads would not get. */
const ONLY_FOR_WRITES: ReadonlySet<string> = new Set(['ERR_NOT_PRIMARY', 'ERR_QUORUM_LOST'])

export class KeptLinks {
  /** By server. */
  readonly #kept = new Map<string, ServerLink>()
  /** The connections that were opened for writes, and so have passed the checks for them. */
  readonly writable = new WeakSet<ServerLink>()
  readonly #onFatal: (peerId: string, report: ReportFields) => void
  #isClosed = false

  /** `onFatal` gets the error with which a server ends one of the connections. */
  constructor(onFatal: (peerId: string, report: ReportFields) => void) {
    this.#onFatal = onFatal
  }

  /** A primary's connection is opened for writes if possible, so that one serves all. */
  async open(target: Target, session: LinkReceiver, access: Access): Promise<ServerLink> {
    const kept = this.#take(target.peerId, session, target.isPrimary)
    if (kept !== null) return kept
    if (access === 'write' || target.isPrimary)
      try {
        const link = await target.open('write')
        this.writable.add(link)
        return link
      } catch (error) {
        const fitsReads = error instanceof MeshError && ONLY_FOR_WRITES.has(error.code)
        if (access === 'write' || !fitsReads) throw error
      }
    return await target.open('read')
  }

  /** Returns the session's connection to the server of `last`, or a free one; otherwise null. */
  again(peerId: string, session: LinkReceiver, last: ServerLink): ServerLink | null {
    const isWritable = this.writable.has(last)
    const link = this.#take(peerId, session, isWritable) ?? last.again?.() ?? null
    if (link !== null && isWritable) this.writable.add(link)
    return link
  }

  /** Parks the connection for later. The session must know all that it has left there. */
  setAside(peerId: string, link: ServerLink): void {
    this.#release(peerId)
    this.#kept.set(peerId, link)
    link.receiver = {
      ...NO_RECEIVER,
      // A server speaks unasked only to announce the end of the connection.
      handleData: (chunk) => {
        const report = leadingReport(chunk)
        if (report !== null) this.#onFatal(peerId, report)
        this.#release(peerId, 'broken')
      },
      handleLost: () => this.#kept.delete(peerId),
    }
    link.resume()
    if (this.#isClosed) this.#release(peerId)
    else link.park()
  }

  /** Keeps the connections from expiring while the session is active. */
  renew(): void {
    for (const link of this.#kept.values()) if (link.unpark()) link.park()
  }

  close(): void {
    this.#isClosed = true
    for (const peerId of this.#kept.keys()) this.#release(peerId)
  }

  #take(peerId: string, session: LinkReceiver, mustBeWritable: boolean): ServerLink | null {
    const link = this.#kept.get(peerId)
    if (link !== undefined && mustBeWritable && !this.writable.has(link)) this.#release(peerId)
    if (link === undefined || !this.#kept.delete(peerId)) return null
    link.receiver = session
    return link.unpark() ? link : null
  }

  #release(peerId: string, how: 'dirty' | 'broken' = 'dirty'): void {
    const link = this.#kept.get(peerId)
    this.#kept.delete(peerId)
    link?.release(how)
  }
}
