/** Options for which peers may connect, and what they may do at this node. */
import type { Allowed } from '../../../base/core/allowed.ts'
import type { Form } from '../../../base/options/forms.ts'
import type { Fields, OptionSpecs } from '../../../base/options/specs.ts'
import type { MessageRules } from './core/peer-rules.ts'
import { peerIdPattern } from '../../transport/cluster.ts'
import { isMapping } from '../../../base/json-fields.ts'

export function readPeerId(value: unknown): string | null {
  return typeof value === 'string' && peerIdPattern.test(value) ? value : null
}

const peerId: Form<string> = {
  placeholder: 'peerId',
  allowed: 'a PeerId of a node, such as 12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo',
  read: readPeerId,
}

/** PeerIds with commas between them, or a list of them. */
const allowedPeers: Form<Allowed> = {
  placeholder: 'peers',
  allowed: 'all, none, or the PeerIds of up to 512 nodes with commas between them',
  read: (value) => {
    if (value === 'all' || value === 'none') return value
    const items: unknown = typeof value === 'string' ? value.split(',') : value
    if (!Array.isArray(items) || items.length === 0 || items.length > 512) return null
    const peerIds = items.map(readPeerId)
    return peerIds.every((item) => item !== null) ? [...new Set(peerIds)] : null
  },
}

const TYPE_RULES_MAX = 64
/** A type of messages, a prefix followed by `*`, or `*`. */
const typePattern = /^(?:[A-Za-z0-9][\w.:/-]{0,127}\*?|\*)$/

/** Peers for all types of messages, or a mapping of types to peers. */
const messageRules: Form<MessageRules> = {
  placeholder: 'rules',
  allowed: `${allowedPeers.allowed}; or these by type, such as "jobs.*=none;news=all"`,
  read: (value, folder) => {
    const isText = typeof value === 'string' && value.includes('=')
    if (!isText && !isMapping(value)) return allowedPeers.read(value, folder)
    const given: ReadonlyArray<readonly [string, unknown]> = isText
      ? value.split(';').map((rule) => [rule.slice(0, rule.indexOf('=')), afterEquals(rule)])
      : Object.entries(value)
    const rules = given.map(([type, peers]) => [type, allowedPeers.read(peers, folder)] as const)
    const isValid =
      rules.length > 0 &&
      rules.length <= TYPE_RULES_MAX &&
      rules.every(([type, allowed]) => typePattern.test(type) && allowed !== null)
    return isValid ? (Object.fromEntries(rules) as Readonly<Record<string, Allowed>>) : null
  },
}

function afterEquals(rule: string): string {
  return rule.slice(rule.indexOf('=') + 1)
}

export const ACCESS_OPTION_SPECS = {
  allowPeers: {
    form: peerId,
    default: null,
    flag: 'allow-peer',
    listMax: 512,
    help: 'PeerId of a node that may connect. Set it to refuse all others; repeat it for each node. rdb peers:allow adds to the list while the node runs.',
  },
  denyPeers: {
    form: peerId,
    default: null,
    flag: 'deny-peer',
    listMax: 512,
    help: 'PeerId of a node that must not connect; repeat it for each node. rdb peers:deny adds to the list while the node runs.',
  },
  'peers.queries': {
    form: allowedPeers,
    default: 'all',
    help: 'Which nodes may run queries here. Set none on a node that must not share its databases, or the PeerIds of those that may.',
  },
  'peers.writes': {
    form: allowedPeers,
    default: 'all',
    help: 'Which nodes may send writes here. Set the PeerIds of the nodes whose clients may write; all others only read.',
  },
  'peers.copies': {
    form: allowedPeers,
    default: 'all',
    help: 'Which nodes may fetch whole databases here, to follow or export them; they need peers.queries too. Set none, or the PeerIds of the followers, where the files must not leave the node.',
  },
  'peers.keys': {
    form: allowedPeers,
    default: 'all',
    help: 'Which nodes may change the cluster keys and users of this one. Set none to change them by hand, or the PeerId of the node where you rotate them.',
  },
  'peers.settings': {
    form: allowedPeers,
    default: 'all',
    help: 'Which nodes may restart this one, see, end and pause its PostgreSQL clients, remove members from the mesh for it, and change settings of the whole mesh that it takes. Set the PeerIds of the nodes where operators work.',
  },
  'peers.messages': {
    form: messageRules,
    default: 'all',
    help: 'Which nodes may send messages to programs here, for all types or by type. Set it where a program acts on messages that only some nodes should send.',
  },
} as const satisfies OptionSpecs

export type AccessOptions = Fields<typeof ACCESS_OPTION_SPECS>

export const PEER_OPTION_KEYS: readonly string[] = Object.keys(ACCESS_OPTION_SPECS).filter((key) =>
  key.startsWith('peers.'),
)
