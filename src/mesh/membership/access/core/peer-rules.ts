/** Rights of peers at this node, by kind of message. */
import { type Allowed, isAllowed } from '../../../../base/core/allowed.ts'

/**
 * - `queries`: run statements here, also those that write;
 * - `writes`: run statements and transactions that write;
 * - `copies`: fetch whole databases, which needs `queries` as well;
 * - `keys`: add, choose and remove cluster keys of this node, and change its users;
 * - `settings`: remove members from the mesh, and change settings of the whole mesh.
 */
export const PEER_ACTIONS = ['queries', 'writes', 'copies', 'keys', 'settings'] as const
export type PeerAction = (typeof PEER_ACTIONS)[number]

/**
 * Peers that may send messages to programs of this node: one rule for all types, or rules by type.
 * A type that ends with `*` matches all types with that beginning; the longest match decides. A
 * type without a rule is open to all peers.
 */
export type MessageRules = Allowed | Readonly<Record<string, Allowed>>

/** The PeerIds that each kind of message is accepted from. */
export interface PeerRules extends Readonly<Record<PeerAction, Allowed>> {
  readonly messages: MessageRules
}

/** The rule for messages of a type. `pattern` is null for a rule for all types. */
export interface MessageRule {
  readonly pattern: string | null
  readonly allowed: Allowed
}

export function messageRule(rules: MessageRules, type: string): MessageRule {
  if (typeof rules === 'string' || isList(rules)) return { pattern: null, allowed: rules }
  let found: MessageRule = { pattern: null, allowed: 'all' }
  for (const [pattern, allowed] of Object.entries(rules)) {
    if (pattern === type) return { pattern, allowed }
    const isBeginning = pattern.endsWith('*') && type.startsWith(pattern.slice(0, -1))
    if (isBeginning && pattern.length > (found.pattern?.length ?? 0)) found = { pattern, allowed }
  }
  return found
}

export function isList(rules: MessageRules): rules is readonly string[] {
  return Array.isArray(rules)
}

/** The first of these peers that the rule does not allow, or null. */
export function firstRefused(allowed: Allowed, peerIds: readonly string[]): string | null {
  return peerIds.find((peerId) => !isAllowed(allowed, peerId)) ?? null
}
