/** Keeps this node's record of fencing tokens on disk, and exchanges it with the other members. */
import { background } from '../../base/background.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Log } from '../../base/log.ts'
import { type Clock, type Timer, waitAtMost } from '../../base/time/clock.ts'
import { isSameRecord, mergeRecords, readRecord, type TokenRecord } from './core/record.ts'
import type { RecordFile } from './record-file.ts'

/** Pause after the record was sent to all, for each receiver: at most 20 messages a second. */
const PAUSE_MS_PER_PEER = 50
/** Maximum time for which a lease waits for the records of other members. */
const EXCHANGE_MS_MAX = 1_000
/** Time between two searches for a member that confirms a restored record. */
const CONFIRM_INTERVAL_MS = 3_000
const WITNESSED_MAX = 10_000

export interface SentRecord extends TokenRecord {
  /** Whether the sender has had all tokens of the receiver, and so may confirm its record. */
  readonly isWitness: boolean
}

export interface SharedRecordDeps {
  readonly file: Pick<RecordFile, 'write'>
  /** The record on disk; null without one. */
  readonly stored: TokenRecord | null
  /** Returns the PeerIds of the members that are up and share this node's leases. */
  readonly peers: () => readonly string[]
  /** Sends the record to a member's `handleRecord`, and returns the answer. */
  readonly ask: (peerId: string, record: SentRecord) => Promise<unknown>
  readonly clock: Clock
  readonly log: Log
}

export class SharedRecord {
  readonly #deps: SharedRecordDeps
  #record: TokenRecord
  #stored: TokenRecord | null
  /** False while this node has had nothing to do with leases: it then writes and sends nothing. */
  #isInUse: boolean
  /**
   * The members that this process has met before they were restored. A member that was down
   * meanwhile may lack their last tokens.
   */
  readonly #witnessed = new RecentMap<string, true>(WITNESSED_MAX)
  /** Whether a witness or an operator has confirmed a restored record during this run. */
  #isConfirmed = false
  #writing: Promise<void> = Promise.resolve()
  #isDiskFailing = false
  #pause: Timer | null = null
  #confirming: Timer | null = null
  #isSendDue = false
  #isStopped = false

  constructor(deps: SharedRecordDeps) {
    this.#deps = deps
    this.#stored = deps.stored
    this.#isInUse = deps.stored !== null
    const sinceWallMs = Math.max(1, Math.trunc(deps.clock.wallMs()))
    this.#record = deps.stored ?? { highest: 0, sinceWallMs, isRestored: false }
    this.#seekWitness()
  }

  get record(): TokenRecord {
    return this.#record
  }

  /** Starts the record when this node first has a group or etcd, so that each backup has it. */
  begin(): void {
    if (this.#isInUse) return
    this.#isInUse = true
    this.#storeInBackground()
    this.#sendSoon()
  }

  /**
   * Adds news of this node. Resolves once it is on disk: here, or else at another member.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async add(news: Partial<TokenRecord>): Promise<void> {
    this.#isInUse = true
    this.#isConfirmed ||= news.isRestored === false
    this.#record = mergeRecords(this.#record, { ...this.#record, ...news })
    this.#sendSoon()
    try {
      await this.#store()
    } catch (error) {
      if (!(await this.exchangeWithAll())) throw error
    }
  }

  /**
   * Merges the record of a member, and answers with the result once it is on disk. Returns null for
   * a malformed record.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async handleRecord(body: unknown, peerId: string): Promise<SentRecord | null> {
    if (!this.#merge(body, peerId)) return null
    await this.#store()
    return this.#recordFor(peerId)
  }

  #recordFor(peerId: string): SentRecord {
    return { ...this.#record, isWitness: this.#isConfirmed || this.#witnessed.get(peerId) === true }
  }

  handleJoined(peerId: string): void {
    if (this.#isInUse) background(this.#exchange(peerId))
  }

  /** A member that leaves a mesh without leases has given no token. */
  handleGone(peerId: string): void {
    if (!this.#isInUse) this.#witnessed.set(peerId, true)
  }

  /** Exchanges records with all members. Returns whether any of them has stored this one. */
  async exchangeWithAll(): Promise<boolean> {
    const { peers, clock } = this.#deps
    const answers: boolean[] = []
    const exchanges = peers().map(async (peerId) => answers.push(await this.#exchange(peerId)))
    await waitAtMost(clock, EXCHANGE_MS_MAX, Promise.all(exchanges))
    return answers.includes(true)
  }

  async stop(): Promise<void> {
    this.#pause?.cancel()
    if (this.#isSendDue) await this.exchangeWithAll()
    this.#isStopped = true
    this.#confirming?.cancel()
    await this.#writing
  }

  async #exchange(peerId: string): Promise<boolean> {
    try {
      if (!this.#merge(await this.#deps.ask(peerId, this.#recordFor(peerId)), peerId)) return false
      this.#storeInBackground()
      return true
    } catch (error) {
      // The next token, or the member's return, sends the record again.
      this.#deps.log.debug({ err: error, peerId }, 'a member did not take the highest token')
      return false
    }
  }

  #merge(body: unknown, peerId: string): boolean {
    const other = readRecord(body)
    if (other === null || this.#isStopped) return false
    this.#isInUse = true
    const own = this.#record
    if (!own.isRestored && !other.isRestored) this.#witnessed.set(peerId, true)
    const isWitness = own.isRestored
      ? (body as Partial<SentRecord>).isWitness === true
      : this.#recordFor(peerId).isWitness
    const merged = mergeRecords(own, other)
    const isInDoubt = own.isRestored !== other.isRestored && !isWitness
    this.#record = isInDoubt ? { ...merged, isRestored: true } : merged
    this.#isConfirmed ||= own.isRestored && !this.#record.isRestored
    this.#seekWitness()
    return true
  }

  /** Asks again while the record is in doubt, so that no alert fires if a member can confirm it. */
  #seekWitness(): void {
    if (!this.#record.isRestored) return
    this.#confirming ??= this.#deps.clock.setTimer(CONFIRM_INTERVAL_MS, () => {
      this.#confirming = null
      if (this.#record.isRestored) this.#sendSoon()
      this.#seekWitness()
    })
  }

  /** Sends the record to all members: at once, or after the pause that follows the last time. */
  #sendSoon(): void {
    this.#isSendDue = this.#pause !== null
    if (this.#isSendDue || this.#isStopped) return
    const peers = this.#deps.peers()
    for (const peerId of peers) background(this.#exchange(peerId))
    this.#pause = this.#deps.clock.setTimer(peers.length * PAUSE_MS_PER_PEER, () => {
      this.#pause = null
      if (this.#isSendDue) this.#sendSoon()
    })
  }

  /** Writes the record. Callers that wait for the same write share it. */
  async #store(): Promise<void> {
    const write = this.#writing.then(async () => {
      const record = this.#record
      if (this.#stored !== null && isSameRecord(this.#stored, record)) return
      await this.#deps.file.write(record)
      this.#stored = record
      this.#isDiskFailing = false
    })
    this.#writing = write.catch((error: unknown) => {
      if (!this.#isDiskFailing)
        this.#deps.log.warn({ err: error }, 'the highest fencing token could not be stored')
      this.#isDiskFailing = true
    })
    await write
  }

  #storeInBackground(): void {
    // `#store` has logged the error.
    this.#store().catch(() => undefined)
  }
}
