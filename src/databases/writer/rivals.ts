/**
 * Warns when two ready members serve one database as its primary: writes go to either, and the
 * copies differ from then on. A rolling restart allows it for a moment, so this is only a warning.
 * A server that is down keeps its role but takes no writes, so it does not count.
 */
import type { PeerLoads } from '../../mesh/load/core/peer-loads.ts'
import type { MemberRecord } from '../../mesh/membership/core/types.ts'
import type { Log } from '../../base/log.ts'
import type { Engines } from '../local/open-engines.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'

type Claims = Pick<MemberRecord, 'peerId' | 'name' | 'databases'>
type IsReady = (peerId: string, database: string) => boolean

export class Rivals {
  /** Databases of which each member is a ready primary, by PeerId. */
  readonly #databases = new Map<string, readonly string[]>()
  readonly #isReady: IsReady

  constructor(self: Claims, isReady: IsReady) {
    this.#isReady = isReady
    this.note(self)
  }

  /** Returns a warning for each database that this member joined as a further ready primary. */
  note({ peerId, name: rival, databases }: Claims): string[] {
    const before = this.#databases.get(peerId) ?? []
    const claims = databases.filter(
      ({ name, role }) => role === 'primary' && this.#isReady(peerId, name),
    )
    this.forget(peerId)
    if (claims.length > 0)
      this.#databases.set(
        peerId,
        claims.map(({ name }) => name),
      )
    return claims
      .filter(({ name }) => !before.includes(name) && this.#hasOtherPrimary(name, peerId))
      .map(
        ({ name, engine }) =>
          `${rival} is a second primary of the database ${name}: writes go to either, and the copies differ; ${engine === 'postgres' ? 'stop one of the two servers, or make it a replica of the other' : 'start all but one with role=replica'}`,
      )
  }

  forget(peerId: string): void {
    this.#databases.delete(peerId)
  }

  #hasOtherPrimary(database: string, peerId: string): boolean {
    for (const [other, databases] of this.#databases)
      if (other !== peerId && databases.includes(database) && this.#isReady(other, database))
        return true
    return false
  }
}

export function watchRivals({
  engines: { engines, listeners, states },
  membership,
  loads,
  log,
}: {
  readonly engines: Pick<Engines, 'engines' | 'listeners' | 'states'>
  readonly membership: Pick<MembershipPlane, 'members' | 'listeners'>
  readonly loads: Pick<PeerLoads, 'get'>
  readonly log: Log
}): void {
  const { record: self } = membership.members.self
  const rivals = new Rivals(
    self,
    (peerId, database) =>
      (peerId === self.peerId
        ? engines.get(database)?.isReady()
        : loads.get(peerId)?.readyDatabases?.includes(database)) ?? true,
  )
  const note = (claims: Claims): void => {
    const { peerId, name } = claims
    for (const warning of rivals.note(claims)) log.warn({ peerId, name }, warning)
  }
  const noteSelf = (): void => {
    note({ ...self, databases: states.offers })
  }
  // A server that comes back as a primary meets the one that took its place.
  listeners.add({ handleOffers: noteSelf, handleReadiness: noteSelf })
  membership.listeners.add({
    handleEvent: ({ type, record }) => {
      if (type === 'member-joined' || type === 'member-updated') note(record)
    },
    handleGone: (peerId) => {
      rivals.forget(peerId)
    },
  })
}
