/** Asks a database's primary how far it has got, by whichever way leads to it at the moment. */
import { background } from '../../base/background.ts'
import type { Finish } from '../../base/time/shared-question.ts'
import type { AskedPosition } from '../../engines/engine.ts'
import type { CommitQuestion, Commits } from '../../engines/postgres/commits/recent-commits.ts'
import type { DefaultsSource } from '../../engines/postgres/defaults/server-defaults.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import type { DatabaseDeps } from '../database-deps.ts'
import type { ListedServer } from '../listed/listed-server.ts'
import type { LocalCopy } from '../local/local-copy.ts'
import type { Writer } from '../writer/writer.ts'
import { decodeSighting, SIGHTING } from '../writer/wire/position.ts'
import type { Copy } from './copy.ts'
import type { PrimaryWay } from './outage/outage.ts'
import type { Sighting } from './outage/verdict.ts'
import type { RemoteCopy } from './remote-copies.ts'

/** The part of a `Database` that is needed to find its primary. */
interface Copies {
  readonly name: string
  readonly local: LocalCopy | null
  readonly listed: readonly ListedServer[]
  readonly listedPrimary: ListedServer | null
  readonly primary: PrimaryInUse | null
  readonly cluster: string | null
  listedAt(address: string): ListedServer | undefined
  copyAt(peerId: string): Copy | null
  candidates(): RemoteCopy[]
}

export class PrimaryQuestions {
  readonly #copies: Copies
  readonly #deps: DatabaseDeps
  readonly #writer: Writer

  constructor(copies: Copies, deps: DatabaseDeps, writer: Writer) {
    this.#copies = copies
    this.#deps = deps
    this.#writer = writer
  }

  /**
   * A recent position of the primary in use, or the present one of the server at `peerId`. Null if
   * the primary is the local server, or if there is no answer.
   */
  async position(peerId?: string): Promise<AskedPosition | null> {
    const { self, askPosition } = this.#deps
    const primary = this.#writer.inUse
    if (primary === null || primary.peerId === self.peerId) return null
    const named = peerId ?? primary.peerId
    const asked = named === primary.peerId ? (this.answering() ?? named) : named
    if (asked === self.peerId) return null
    const listed = this.#copies.listedAt(asked)
    if (listed !== undefined) return await listed.askPosition()
    return await askPosition({ ...primary, peerId: asked }, this.#copies.name, peerId === undefined)
  }

  /**
   * Whether the link to the primary may be cut, given that `position` has got no answer. False if
   * there is another explanation: the primary's node has stopped, or its server refuses this node.
   */
  isSilent(): boolean {
    const peerId = this.answering() ?? this.#writer.inUse?.peerId
    if (peerId === undefined || peerId === this.#deps.self.peerId) return false
    const listed = this.#copies.listedAt(peerId)
    return (listed?.isRefusing ?? this.#deps.hasStopped?.(peerId) ?? false) === false
  }

  /** Null if the mesh has never had a primary of the database. */
  way(): PrimaryWay | null {
    const place = this.answering() ?? this.#copies.primary?.peerId
    if (place === undefined) return null
    const { self, hasStopped } = this.#deps
    const own = place === self.peerId ? this.#copies.local : this.#copies.listedAt(place)
    const ask = async (): Promise<string | null> =>
      (await this.#copies.copyAt(place)?.committed()) ?? null
    const state = (): Sighting['primary'] => {
      if (own === undefined) return hasStopped?.(place) === true ? 'stopped' : 'silent'
      if (own?.ready === true && own.isSource) return 'up'
      return own?.postgres?.watch.state.isStopped === true ? 'stopped' : 'silent'
    }
    const isOwn = place === self.peerId && own?.engine.mayBeReplaced !== true
    return { place, isOwn, ask, state }
  }

  /** Implements `OutageDeps.askMember`. */
  async sightingAt(peerId: string): Promise<Sighting | 'unknown' | null> {
    const answer = (await this.#deps.askAbout?.(peerId, this.#copies.name, SIGHTING)) ?? null
    return answer === null ? null : (decodeSighting(answer) ?? 'unknown')
  }

  async commitsFor(question: CommitQuestion): Promise<Commits | null> {
    const peerId = this.answering()
    return peerId === undefined
      ? null
      : ((await this.#copies.copyAt(peerId)?.commitsFor(question)) ?? null)
  }

  /** The server-wide defaults of the PostgreSQL primary that answers; null without one. */
  defaults(): DefaultsSource | null {
    const peerId = this.answering()
    return peerId === undefined ? null : (this.#copies.copyAt(peerId)?.defaults ?? null)
  }

  /** The same for the replicas that answer and follow that primary, by their places. */
  replicaDefaults(): Map<string, DefaultsSource> {
    const copies = this.#copies
    const places = [
      this.#deps.self.peerId,
      ...copies.listed.map(({ address }) => address),
      ...copies
        .candidates()
        .flatMap(({ peerId, member }) => (member.state === 'alive' ? peerId : [])),
    ]
    return new Map(
      (copies.cluster === null ? places : []).flatMap((place) => {
        const copy = copies.copyAt(place)
        const defaults = copy?.ready === true && !copy.isPrimary ? copy.defaults : null
        return defaults === null ? [] : [[place, defaults] as const]
      }),
    )
  }

  /** Finds the position of the primary's last commit; null if that is the local copy. */
  askCommitted(finish: Finish<string>): void {
    const { cluster, listedPrimary } = this.#copies
    if (cluster === null && listedPrimary !== null) listedPrimary.engine.whenPositionKnown(finish)
    else background(this.#committed().then(finish), () => finish(null))
  }

  async #committed(): Promise<string | null> {
    const { self } = this.#deps
    const peerId = this.answering() ?? this.#copies.primary?.peerId ?? self.peerId
    return peerId === self.peerId
      ? null
      : ((await this.#copies.copyAt(peerId)?.committed()) ?? null)
  }

  /** The copy that answers as the primary, or else the one in use, which may be on probation. */
  primaryCopy(): Copy | null {
    const peerId = this.answering() ?? this.#copies.primary?.peerId
    return peerId === undefined ? null : this.#copies.copyAt(peerId)
  }

  /**
   * Finds a way to the primary, or to the source of data files. Several nodes may stand in front of
   * one server, and the one that first announced it may have left.
   */
  answering(): string | undefined {
    const { cluster, local, listedPrimary } = this.#copies
    if (cluster !== null) return undefined
    if (local?.ready === true && local.isSource) return this.#deps.self.peerId
    if (listedPrimary !== null) return listedPrimary.address
    const up = this.#copies
      .candidates()
      .filter(({ ready, member }) => ready && member.state === 'alive')
    const chosen = up.find(
      ({ peerId, offer }) =>
        peerId === this.#copies.primary?.peerId && offer.server?.report?.state === 'primary',
    )
    return (
      chosen ?? up.find(({ role, offer }) => role === 'primary' && offer.engine === 'postgres')
    )?.peerId
  }
}
