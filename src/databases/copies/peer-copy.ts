import type { CommitQuestion, Commits } from '../../engines/postgres/commits/recent-commits.ts'
import type { StandbysAnswer } from '../../engines/postgres/commits/standbys.ts'
import { passwordOf } from '../../engines/postgres/connections/role-login.ts'
import type { DefaultsSource } from '../../engines/postgres/defaults/server-defaults.ts'
import type { ServerLink } from '../../engines/postgres/links/server-link.ts'
import type { DatabaseOffer } from '../../mesh/membership/core/types.ts'
import type { DatabaseDeps } from '../database-deps.ts'
import {
  CARRY,
  decodeDefaults,
  decodeStamp,
  DEFAULTS,
  DEFAULTS_STAMP,
  encodeSettingsQuestion,
} from '../writer/wire/defaults.ts'
import { decodeStandbys, FATE, OPEN, STALENESS, STANDBYS } from '../writer/wire/position.ts'
import type { Writer } from '../writer/writer.ts'
import { NO_SETTINGS, type Borrowing, type Copy, type Fate } from './copy.ts'
import { offerIn } from './remote-copies.ts'

/** The copy at a peer, as its record and its load reports have it now. */
export class PeerCopy implements Copy {
  readonly engine = null
  readonly stalenessMs = null
  readonly #peerId: string
  readonly #database: string
  readonly #deps: DatabaseDeps
  readonly #writer: Writer

  constructor(peerId: string, database: string, deps: DatabaseDeps, writer: Writer) {
    this.#peerId = peerId
    this.#database = database
    this.#deps = deps
    this.#writer = writer
  }

  get offer(): DatabaseOffer | null {
    const record = this.#deps.members.member(this.#peerId)?.signed.record
    return record === undefined ? null : offerIn(record, this.#database)
  }

  get engineKind(): string | null {
    return this.offer?.engine ?? null
  }

  get isPrimary(): boolean {
    return this.offer?.role === 'primary' && !this.#writer.isRefused(this.#peerId)
  }

  /** A peer that has not reported which databases are ready counts as ready for all it offers. */
  get ready(): boolean {
    return this.#deps.loads.get(this.#peerId)?.readyDatabases?.includes(this.#database) ?? true
  }

  get lagMs(): number | null {
    return this.#deps.loads.get(this.#peerId)?.lagsMs[this.#database] ?? null
  }

  get roundTripMs(): number | null {
    return this.#deps.roundTripMsTo?.(this.#peerId) ?? null
  }

  get mayCancelReads(): boolean {
    return this.offer?.server?.mayCancelReads === true
  }

  get defaults(): DefaultsSource | null {
    const { offer } = this
    if (offer?.engine !== 'postgres') return null
    const question = DEFAULTS_STAMP + (offer.server?.report?.startedUs ?? '')
    return {
      stamp: async () => decodeStamp((await this.#ask(question)) ?? ''),
      read: async (names) =>
        decodeDefaults((await this.#ask(encodeSettingsQuestion(DEFAULTS, names))) ?? ''),
      carry: async (names) => (await this.#ask(encodeSettingsQuestion(CARRY, names))) === CARRY,
    }
  }

  get otherSettings(): readonly string[] {
    return this.offer?.server?.otherSettings ?? NO_SETTINGS
  }

  get hasPositions(): boolean {
    return this.offer?.server !== undefined
  }

  reaches(position: string): Promise<boolean | null> {
    return this.#deps.askReached(this.#peerId, this.#database, position)
  }

  async fateOf(position: string): Promise<Fate> {
    const answer = await this.#ask(FATE + position)
    return answer === 'there' || answer === 'lost' ? answer : 'unknown'
  }

  async measureStaleness(limitMs: number): Promise<number | null> {
    const answer = await this.#ask(STALENESS + String(Math.floor(Math.min(limitMs, 1e12))))
    return /^\d{1,15}$/.test(answer ?? '') ? Number(answer) : null
  }

  async standbys(): Promise<StandbysAnswer | null> {
    return decodeStandbys((await this.#ask(STANDBYS)) ?? '')
  }

  async opensFile(): Promise<boolean> {
    return (await this.#ask(OPEN)) === OPEN
  }

  #ask(about: string): Promise<string | null> {
    return this.#deps.askAbout?.(this.#peerId, this.#database, about) ?? Promise.resolve('')
  }

  async shown(): Promise<string | null> {
    if (this.isPrimary) return await this.committed()
    return (await this.#deps.askShown?.(this.#peerId, this.#database)) ?? null
  }

  async answersInTime(): Promise<boolean> {
    return (await this.#deps.askInTime?.(this.#peerId, this.#database)) ?? true
  }

  committed(): Promise<string | null> {
    return this.#deps.askCommitted(this.#peerId, this.#database)
  }

  async commitsFor(question: CommitQuestion): Promise<Commits | null> {
    return (await this.#deps.askCommits?.(this.#peerId, this.#database, question)) ?? null
  }

  async lend({ receiver, signal, ...asked }: Borrowing): Promise<ServerLink> {
    const { role } = asked
    // Only the local server may let a client in without a password.
    if (role !== undefined && role.keys === undefined) passwordOf(role)
    return await this.#deps.tunnels.take(this.#peerId, asked, receiver, signal)
  }
}
