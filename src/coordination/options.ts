/** Options that choose how the nodes agree. */
import { type EtcdTarget, readEtcdUrl } from './etcd/target.ts'
import { choice, type Form } from '../base/options/forms.ts'
import type { Fields, OptionSpecs } from '../base/options/specs.ts'

/** `on` uses the mesh's own coordination group, if there is one; a URL uses etcd. */
const coordination: Form<'on' | EtcdTarget> = {
  placeholder: 'on|url',
  allowed: 'on, or the URL of etcd, such as etcd://etcd1:2379,etcd2:2379,etcd3:2379',
  read: (value, folder) => {
    if (value === 'on' || value === true) return 'on'
    const target = typeof value === 'string' ? readEtcdUrl(value, folder) : ''
    return typeof target === 'string' ? null : target
  },
  problemOf: (value) => {
    if (typeof value !== 'string' || !value.startsWith('etcd')) return null
    const problem = readEtcdUrl(value, '.')
    return typeof problem === 'string' ? problem : null
  },
}

export const COORDINATION_OPTION_SPECS = {
  coordination: {
    form: coordination,
    default: 'on',
    help: 'How nodes agree on leases and on settings for the whole mesh. on: among themselves, once rdb coordination:init has founded a group. Set the URL of etcd on every node to use etcd instead, such as etcd://etcd1:2379,etcd2:2379,etcd3:2379.',
  },
  coordinationPace: {
    form: choice(['default', 'fast']),
    default: 'default',
    help: 'How soon voters miss a leader that falls silent. default: within 1 to 2 s. fast: within 150 to 300 ms, for voters in one datacenter that are never held up for so long. A leader whose process ends is replaced at once in any case. Set the same on every node.',
  },
} as const satisfies OptionSpecs

export type CoordinationOptions = Fields<typeof COORDINATION_OPTION_SPECS>
