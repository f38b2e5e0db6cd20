/**
 * The part of a voter that all roles share: its ballot, its log, the commit index, and the leader
 * that it follows. Changes are collected during an input; `takeEffects` turns them into one save,
 * the messages that wait for it, and entries to apply.
 */
import { assert } from '../../../base/core/assert.ts'
import { Log } from './log.ts'
import { Saves } from './saves.ts'
import type {
  Ballot,
  ConsensusEffect,
  Entry,
  Message,
  Refusal,
  SavedState,
  Snapshot,
} from './types.ts'

type Without<T, Keys extends PropertyKey> = T extends unknown ? Omit<T, Keys> : never
export type MessageBody = Without<Message, 'from' | 'to' | 'term'>

interface Outgoing {
  readonly message: Message
  readonly waitsForDisk: boolean
}

export class Replica {
  readonly self: string
  readonly log: Log
  readonly saves: Saves
  leader: string | null = null
  #ballot: Ballot
  #commitIndex: number
  #applied: number
  #reported: { readonly term: number; readonly leader: string | null }
  #isBallotChanged = false
  #isSnapshotChanged = false
  /** Index of the first entry that is not in any save yet. */
  #unsavedIndex = Infinity
  #restored: Snapshot | null = null
  #outgoing: Outgoing[] = []
  #effects: ConsensusEffect[] = []

  constructor(self: string, saved: SavedState) {
    this.self = self
    this.log = new Log(saved)
    this.saves = new Saves(this.log.last.index)
    this.#ballot = saved.ballot
    this.#commitIndex = saved.snapshot.index
    this.#applied = saved.snapshot.index
    this.#reported = { term: saved.ballot.term, leader: null }
  }

  get term(): number {
    return this.#ballot.term
  }

  get votedFor(): string | null {
    return this.#ballot.votedFor
  }

  get commitIndex(): number {
    return this.#commitIndex
  }

  get isVoter(): boolean {
    return this.log.configuration.voters.some(({ id }) => id === this.self)
  }

  vote(term: number, votedFor: string | null): void {
    assert(
      term > this.term || (term === this.term && (this.votedFor ?? votedFor) === votedFor),
      'terms never sink, and a voter has one vote in each',
    )
    this.#ballot = { term, votedFor }
    this.#isBallotChanged = true
  }

  append(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    assert(first.index > this.#commitIndex, 'a committed entry is never replaced')
    assert(first.index <= this.log.last.index + 1, 'the log has no gap')
    this.saves.forget(first.index)
    this.#unsavedIndex = Math.min(this.#unsavedIndex, first.index)
    this.log.append(entries)
  }

  /** Replaces log and state by the snapshot of another voter. */
  restore(snapshot: Snapshot): void {
    assert(snapshot.index > this.#commitIndex, 'a snapshot undoes no commit')
    this.saves.forget(snapshot.index)
    this.log.install(snapshot)
    this.#isSnapshotChanged = true
    this.#restored = snapshot
    this.#commitIndex = snapshot.index
    this.#applied = snapshot.index
  }

  /** Replaces applied entries by the state after them. */
  compact({ index, data }: { readonly index: number; readonly data: Uint8Array }): void {
    const term = this.log.termAt(index)
    if (term === null || index > this.#applied)
      throw new RangeError(`entry ${index} is not applied, or is compacted already`)
    this.log.install({ index, term, configuration: this.log.configurationAt(index), data })
    this.#isSnapshotChanged = true
  }

  commitTo(index: number): void {
    this.#commitIndex = Math.max(this.#commitIndex, Math.min(index, this.log.last.index))
  }

  /** @param term given where the message does not carry the voter's own term */
  send(to: string, body: MessageBody, term = this.term): void {
    this.#outgoing.push({ message: { from: this.self, to, term, ...body }, waitsForDisk: false })
  }

  /** Sends a message after everything that it depends on is on disk. */
  sendSaved(to: string, body: MessageBody): void {
    const message: Message = { from: this.self, to, term: this.term, ...body }
    this.#outgoing.push({ message, waitsForDisk: true })
  }

  emit(effect: ConsensusEffect): void {
    this.#effects.push(effect)
  }

  refuse(reason: Refusal): void {
    this.emit({ kind: 'refused', reason })
  }

  takeEffects(): ConsensusEffect[] {
    assert(this.log.termAt(this.#commitIndex) !== null, 'the commit index lies within the log')
    const effects: ConsensusEffect[] = []
    this.#save(effects)
    for (const { message, waitsForDisk } of this.#outgoing)
      effects.push({ kind: 'send', message, afterSave: waitsForDisk ? this.saves.latest : 0 })
    if (this.#restored !== null) effects.push({ kind: 'restore', snapshot: this.#restored })
    if (this.#commitIndex > this.#applied) {
      effects.push({ kind: 'apply', entries: this.log.between(this.#applied, this.#commitIndex) })
      this.#applied = this.#commitIndex
    }
    const { leader, term } = this
    if (leader !== this.#reported.leader || (leader !== null && term !== this.#reported.term)) {
      effects.push({ kind: 'leader-changed', term, leader })
      this.#reported = { term, leader }
    }
    effects.push(...this.#effects)
    this.#outgoing = []
    this.#restored = null
    this.#effects = []
    return effects
  }

  #save(effects: ConsensusEffect[]): void {
    const isLogChanged = this.#unsavedIndex !== Infinity
    if (!this.#isBallotChanged && !this.#isSnapshotChanged && !isLogChanged) return
    const { snapshot, last } = this.log
    const firstIndex = this.#isSnapshotChanged ? snapshot.index + 1 : this.#unsavedIndex
    effects.push({
      kind: 'save',
      number: this.saves.issue(last.index),
      ballot: this.#isBallotChanged || this.#isSnapshotChanged ? this.#ballot : null,
      snapshot: this.#isSnapshotChanged ? snapshot : null,
      entries: firstIndex > last.index ? [] : this.log.from(firstIndex),
    })
    this.#isBallotChanged = false
    this.#isSnapshotChanged = false
    this.#unsavedIndex = Infinity
  }
}
