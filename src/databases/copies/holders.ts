/** The members whose last record offered a copy of a database. Failed ones stay until forgotten. */
import type { DatabaseOffer, MemberRecord } from '../../mesh/membership/core/types.ts'
import type { DatabaseDeps } from '../database-deps.ts'
import { ExpectedReturn } from './core/expected-return.ts'
import { offerIn } from './remote-copies.ts'

type HoldersDeps = Pick<DatabaseDeps, 'members' | 'clock'> & { readonly database: string }

export class Holders {
  readonly #deps: HoldersDeps
  readonly #peerIds = new Set<string>()
  /** The holders that left in order to restart. */
  readonly #returning = new Map<string, ExpectedReturn>()

  constructor(deps: HoldersDeps) {
    this.#deps = deps
  }

  get peerIds(): ReadonlySet<string> {
    return this.#peerIds
  }

  add({ peerId }: MemberRecord): void {
    this.#peerIds.add(peerId)
  }

  /** Returns whether the member was a holder. Its return may still be expected. */
  remove(peerId: string): boolean {
    return this.#peerIds.delete(peerId)
  }

  forget(peerId: string): void {
    this.remove(peerId)
    this.#returning.delete(peerId)
  }

  expectReturn({ peerId, datagramEpoch }: MemberRecord, withinMs: number): void {
    this.#peerIds.add(peerId)
    const nowMs = this.#deps.clock.nowMs()
    this.#returning.set(peerId, new ExpectedReturn(nowMs, datagramEpoch, withinMs))
  }

  /** Returns the copies of the holders that are about to return. */
  returningOffers(): DatabaseOffer[] {
    const { members, clock, database } = this.#deps
    return [...this.#returning].flatMap(([peerId, expected]) => {
      const record = members.member(peerId)?.signed.record
      if (record !== undefined && expected.isAwaited(clock.nowMs(), record.datagramEpoch))
        return offerIn(record, database) ?? []
      this.#returning.delete(peerId)
      return []
    })
  }
}
