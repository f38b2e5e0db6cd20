/** Names the coordination group or etcd in which this node agrees on settings. */
import type { SettingsSource } from './core/accept-settings.ts'
import type { NodeOptions } from '../config/options.ts'
import type { Belonging } from '../../coordination/group/belonging.ts'

export interface SourceParts {
  readonly options: Pick<NodeOptions, 'cluster' | 'coordination'>
  readonly coordination: {
    readonly group: { readonly belonging: Pick<Belonging, 'group'> }
  }
}

/** Returns null for a node without a group. */
export function settingsSource({ options, coordination }: SourceParts): SettingsSource | null {
  const { coordination: target, cluster } = options
  if (target === 'on') {
    const { group } = coordination.group.belonging
    if (group === null) return null
    const { id, replaced } = group
    return { id, continues: (earlier) => [id, ...replaced].includes(earlier), isGuarded: false }
  }
  // Use the node's own options, which nobody changes by writing to etcd.
  const places = target.hosts.map(({ host, port }) => `${cluster}@${host}:${port}`)
  return {
    id: places.join(' '),
    // Servers come and go, but not all of them at once.
    continues: (earlier) => earlier.split(' ').some((place) => places.includes(place)),
    isGuarded: true,
  }
}
