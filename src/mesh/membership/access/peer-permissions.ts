/**
 * Enforces what peers may do at this node (core/peer-rules.ts). Connections prove PeerIds, so rules
 * name those: any member could take a name or a label.
 */
import { type Allowed, isAllowed } from '../../../base/core/allowed.ts'
import {
  firstRefused,
  isList,
  messageRule,
  PEER_ACTIONS,
  type PeerAction,
  type PeerRules,
} from './core/peer-rules.ts'
import { MeshError } from '../../../base/errors.ts'
import type { StreamRemote } from '../../../base/streams/streams.ts'
import type { PeersView } from './views.ts'

interface PeerPermissionsDeps {
  readonly rules: PeerRules
  readonly nameOf: (peerId: string) => string
  readonly selfName: () => string
}

interface Sender {
  readonly remote: StreamRemote
  readonly visited: readonly string[]
}

const refusalTexts: Readonly<Record<PeerAction, string>> = {
  queries: 'runs no queries for',
  writes: 'accepts no writes from',
  copies: 'gives no copies of its databases to',
  keys: 'accepts no cluster keys from',
  settings: 'lets no members be removed by',
}

export class PeerPermissions {
  readonly #deps: PeerPermissionsDeps
  #rules: PeerRules
  readonly counters = { refused: 0 }

  constructor(deps: PeerPermissionsDeps) {
    this.#deps = deps
    this.#rules = deps.rules
  }

  /** Prepares new rules, which take effect when `apply` is called. */
  prepare({ peers }: { readonly peers: PeerRules }): { apply(): void } {
    return {
      apply: () => {
        this.#rules = peers
      },
    }
  }

  /** Whether all these peers may perform the action. */
  allows(action: PeerAction, peerIds: readonly string[]): boolean {
    const areAllowed = firstRefused(this.#rules[action], peerIds) === null
    if (!areAllowed) this.counters.refused++
    return areAllowed
  }

  /** Whether a peer may fetch databases and write to them, as a future primary must. */
  mayTakeWrites(peerId: string): boolean {
    const { writes, queries, copies } = this.#rules
    return [writes, queries, copies].every((allowed) => isAllowed(allowed, peerId))
  }

  /** Whether the sender of a request, or a node that had it before, may not write here. */
  isReadOnly({ remote, visited }: Sender): boolean {
    const { writes } = this.#rules
    if (remote.kind === 'local-client' || writes === 'all') return false
    return firstRefused(writes, [...visited, remote.peerId]) !== null
  }

  /**
   * Checks the sender of a request, which its connection proves, and the nodes that had it before,
   * which only the sender vouches for. A relay thus cannot extend its own permission to others.
   * @throws MeshError ERR_FORBIDDEN
   */
  check(action: 'queries' | 'writes', sender: Sender): void {
    this.#check(action, sender, 'Send it from a node that may, or')
  }

  /**
   * Checks a peer that fetches files. A copy answers every query, so it needs that right, too.
   * @throws MeshError ERR_FORBIDDEN
   */
  checkFetch(remote: StreamRemote): void {
    for (const action of ['queries', 'copies'] as const)
      this.#check(action, { remote, visited: [] }, 'To let it fetch the database,')
  }

  #check(
    action: 'queries' | 'writes' | 'copies',
    { remote, visited }: Sender,
    advice: string,
  ): void {
    const allowed = this.#rules[action]
    if (remote.kind === 'local-client' || allowed === 'all') return
    const peerId = firstRefused(allowed, [...visited, remote.peerId])
    if (peerId === null) return
    this.counters.refused++
    const { nameOf, selfName } = this.#deps
    const rule = `peers.${action} is ${describe(allowed, nameOf)}`
    throw new MeshError(
      'ERR_FORBIDDEN',
      `${selfName()} ${refusalTexts[action]} ${nameOf(peerId)}: ${rule} there`,
      {
        nextStep: `${advice} add ${peerId} to peers.${action} at ${selfName()}.`,
        details: { rule, node: selfName(), action, peerId, started: 'no' },
      },
    )
  }

  /** Returns why the peer may not send messages of this type to programs here; null if it may. */
  messageRefusal(peerId: string, type: string): MeshError | null {
    const { messages } = this.#rules
    if (messages === 'all') return null
    const { pattern, allowed } = messageRule(messages, type)
    if (isAllowed(allowed, peerId)) return null
    this.counters.refused++
    const { nameOf, selfName } = this.#deps
    const key = pattern === null ? 'peers.messages' : `peers.messages for ${pattern}`
    const rule = `${key} is ${describe(allowed, nameOf)}`
    return new MeshError(
      'ERR_FORBIDDEN',
      `${selfName()} accepts no messages of the type ${type} from ${nameOf(peerId)}: ${rule} there`,
      {
        nextStep: `Send it from a node that may, or add ${peerId} to ${key} at ${selfName()}.`,
        details: { rule, node: selfName(), action: 'messages', peerId },
      },
    )
  }

  view(): NonNullable<PeersView['permissions']> {
    const { messages } = this.#rules
    const named = (allowed: Allowed) =>
      typeof allowed === 'string'
        ? allowed
        : allowed.map((peerId) => ({ peerId, name: this.#deps.nameOf(peerId) }))
    return [
      ...PEER_ACTIONS.map((action) => ({ action, allowed: named(this.#rules[action]) })),
      ...(typeof messages === 'string' || isList(messages)
        ? [{ action: 'messages' as const, allowed: named(messages) }]
        : Object.entries(messages).map(([type, allowed]) => ({
            action: 'messages' as const,
            type,
            allowed: named(allowed),
          }))),
    ]
  }
}

const NAMED_MAX = 4

function describe(allowed: Allowed, nameOf: (peerId: string) => string): string {
  if (typeof allowed === 'string') return allowed
  const more = allowed.length - NAMED_MAX
  return `${allowed.slice(0, NAMED_MAX).map(nameOf).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
