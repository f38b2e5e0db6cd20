/** Names the coordination group or etcd in which this node agrees on settings. */
import type { SettingsSource } from './core/accept-settings.ts'
import type { NodeOptions } from '../config/options.ts'
import type { Belonging } from '../../coordination/group/belonging.ts'

export interface SourceDeps {
  readonly options: Pick<NodeOptions, 'cluster' | 'coordination'>
  readonly coordination: {
    readonly group: { readonly belonging: Pick<Belonging, 'group'> }
  }
}

/** Returns null for a node without a group. */
export function settingsSource({ options, coordination }: SourceDeps): SettingsSource | null {
  const { coordination: target, cluster } = options
  if (target === 'on') {
    const { group } = coordination.group.belonging
    if (group === null) return null
    const { id, replaced } = group
    return { id, continues: (earlier) => [id, ...replaced].includes(earlier), mayRollBack: false }
  }
  // Derive the id from the node's own options, which a write to etcd cannot change.
  const addresses = target.hosts.map(({ host, port }) => `${cluster}@${host}:${port}`)
  return {
    id: addresses.join(' '),
    // One shared address is enough: servers are replaced, but not all at once.
    continues: (earlier) => earlier.split(' ').some((address) => addresses.includes(address)),
    mayRollBack: true,
  }
}
