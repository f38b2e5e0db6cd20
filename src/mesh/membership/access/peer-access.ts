/**
 * Decides which peers this node accepts, beyond the check of their cluster keys: none on the deny
 * list and, unless the allow list is empty, only those on the allow list. The lists come from the
 * options and from commands, whose entries are stored in the data folder. A change takes effect at
 * once on connections, dials, datagrams and gossip, for this node only.
 */
import { loadPeerLists, type PeerLists, peersMax, savePeerLists } from './peer-lists-file.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { Member } from '../core/types.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Datagrams } from '../../transport/datagrams.ts'
import type { Log } from '../../../base/log.ts'
import type { OldPeers } from './old-peers.ts'
import type { PeersView } from './views.ts'
import type { PeerPermissions } from './peer-permissions.ts'
import { isExpected } from '../core/members/member-table.ts'

interface PeerAccessDeps {
  readonly folderPath: string
  readonly self: string
  /** Lists from the options, which no command changes. */
  readonly options: PeerLists
  readonly mesh: Pick<Mesh, 'setAllowed'>
  readonly datagrams: Pick<Datagrams, 'setAllowed'>
  readonly permissions: Pick<PeerPermissions, 'view'>
  readonly oldPeers: Pick<OldPeers, 'isRefused'>
  readonly nameOf: (peerId: string) => string
  /** Members other than this node that have not left. */
  readonly members: () => ReadonlyArray<{ readonly peerId: string; readonly isUp: boolean }>
  /** Called for a member that was allowed until now and may have queries under way. */
  readonly onDenied: (peerId: string) => void
  readonly log: Log
}

interface PeerAccessChange {
  readonly list: 'allow' | 'deny'
  readonly peerIds: readonly string[]
  readonly remove: boolean
  /** Begins an allow list even if that cuts members off. */
  readonly force: boolean
}

export class PeerAccess {
  readonly #deps: PeerAccessDeps
  #lists: PeerLists
  #changing: Promise<void> = Promise.resolve()

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE */
  static async open(deps: PeerAccessDeps): Promise<PeerAccess> {
    const access = new PeerAccess(deps, await loadPeerLists(deps.folderPath))
    access.apply()
    return access
  }

  private constructor(deps: PeerAccessDeps, lists: PeerLists) {
    this.#deps = deps
    this.#lists = lists
  }

  readonly isAllowed = (peerId: string): boolean =>
    this.#isAllowedBy(this.#lists, peerId) && !this.#deps.oldPeers.isRefused(peerId)

  list(): PeersView {
    const { options, nameOf, members, permissions } = this.#deps
    const entries = (['allow', 'deny'] as const).flatMap((list) =>
      [...new Set([...options[list], ...this.#lists[list]])].map((peerId) => ({
        list,
        peerId,
        name: nameOf(peerId),
        source: options[list].includes(peerId) ? ('option' as const) : ('command' as const),
      })),
    )
    const refused = members()
      .filter(({ peerId }) => !this.isAllowed(peerId))
      .map(({ peerId }) => ({ peerId, name: nameOf(peerId) }))
    return {
      entries,
      isExclusive: entries.some(({ list }) => list === 'allow'),
      refused,
      permissions: permissions.view(),
    }
  }

  /** @throws MeshError ERR_OPTION_INVALID, ERR_DATA_DIR_UNUSABLE */
  async change(change: PeerAccessChange): Promise<PeersView> {
    const turn = this.#changing.then(() => this.#change(change))
    this.#changing = turn.catch(() => undefined)
    await turn
    return this.list()
  }

  async #change(change: PeerAccessChange): Promise<void> {
    const { folderPath, members, onDenied, nameOf, log } = this.#deps
    const next = this.#next(change)
    await savePeerLists(folderPath, next)
    const before = members().filter(({ peerId }) => this.isAllowed(peerId))
    this.#lists = next
    this.apply()
    for (const { peerId } of before) if (!this.isAllowed(peerId)) onDenied(peerId)
    const { list, peerIds, remove } = change
    log.info(
      { ...change },
      `${remove ? 'removed from' : 'added to'} the ${list} list: ${peerIds.map(nameOf).join(', ')}`,
    )
  }

  #next({ list, peerIds, remove, force }: PeerAccessChange): PeerLists {
    const { options, self } = this.#deps
    if (list === 'deny' && !remove && peerIds.includes(self))
      throw new MeshError('ERR_OPTION_INVALID', 'a node cannot deny itself')
    const fixed = remove ? peerIds.find((peerId) => options[list].includes(peerId)) : undefined
    if (fixed !== undefined)
      throw new MeshError('ERR_OPTION_INVALID', `an option puts ${fixed} on the ${list} list`, {
        nextStep: `Take it out of --${list}-peer and restart the node.`,
      })
    const held = this.#lists[list]
    const changed = remove
      ? held.filter((peerId) => !peerIds.includes(peerId))
      : [...new Set([...held, ...peerIds])]
    if (changed.length > peersMax)
      throw new MeshError('ERR_OPTION_INVALID', `a list holds at most ${peersMax} peers`)
    const next = { ...this.#lists, [list]: changed }
    if (list === 'allow' && !force) this.#checkNobodyCutOff(next)
    return next
  }

  #checkNobodyCutOff(next: PeerLists): void {
    const { members, nameOf } = this.#deps
    const cutOff = members()
      .filter(
        ({ peerId, isUp }) => isUp && this.isAllowed(peerId) && !this.#isAllowedBy(next, peerId),
      )
      .map(({ peerId }) => nameOf(peerId))
      .join(', ')
    if (cutOff !== '')
      throw new MeshError('ERR_OPTION_INVALID', `this allow list would cut off ${cutOff}`, {
        nextStep: 'Name them too, or pass --force.',
        details: { members: cutOff },
      })
  }

  #isAllowedBy(lists: PeerLists, peerId: string): boolean {
    const { options } = this.#deps
    const isOn = (list: 'allow' | 'deny'): boolean =>
      options[list].includes(peerId) || lists[list].includes(peerId)
    return !isOn('deny') && (options.allow.length + lists.allow.length === 0 || isOn('allow'))
  }

  /** Closes the connections to the peers that are not allowed now. */
  apply(): void {
    this.#deps.mesh.setAllowed(this.isAllowed)
    this.#deps.datagrams.setAllowed(this.isAllowed)
  }
}

export interface AllowedMember {
  readonly peerId: string
  readonly name: string
  /** False for a failed member, which cannot confirm a change, so nobody waits for it. */
  readonly isUp: boolean
}

/** Returns the members that have not left and that this node talks to. */
export function allowedMembers({
  members,
  access,
  nameOf,
}: {
  readonly members: { members(): readonly Member[] }
  readonly access: Pick<PeerAccess, 'isAllowed'>
  readonly nameOf: (peerId: string) => string
}): AllowedMember[] {
  return members
    .members()
    .filter((member) => isExpected(member) && access.isAllowed(member.signed.record.peerId))
    .map(({ signed: { record }, state }) => ({
      peerId: record.peerId,
      name: nameOf(record.peerId),
      isUp: state !== 'failed',
    }))
}
