/** Settings of the whole mesh as a node gives them to the dashboard. */
import type {
  MeshSettingsView,
  SettingExceptionView,
} from '../../../src/node/mesh-settings/views.ts'

const shown: ReadonlyArray<readonly [key: string, value: string]> = [
  ['alerts.receivers', 'slack https://hooks.example.com/…'],
  ['alerts.rules.cpu', '95,for=2m'],
  ['cpuThreshold', '85'],
  ['databases.crm', '/srv/crm,threads=2'],
  [
    'peers.writes',
    ['12D3KooWJ7', '12D3KooWQx'].map((start) => start.padEnd(52, 'mQ9xTb4Ks7Rw')).join(','),
  ],
  ['strategy', 'adaptive'],
]

/** Returns up to six settings of every kind, then databases. */
export function simulatedSettings(count: number, nodes: readonly string[]): MeshSettingsView {
  const [here = '', second = '', third = '', ...others] = nodes
  const at = (node: string): Pick<SettingExceptionView, 'peerId' | 'node'> => ({
    peerId: `12D3KooW${node}`,
    node,
  })
  const exceptions: Readonly<Record<string, readonly SettingExceptionView[]>> = {
    cpuThreshold: [here, second].map((node) => ({
      ...at(node),
      kind: 'overridden',
      reason: 'the option cpuThreshold wins',
      nextStep: null,
    })),
    'databases.crm': [
      {
        ...at(third),
        kind: 'failed',
        reason: '/srv/crm does not exist',
        nextStep: 'Create the folder, or give this node a path of its own.',
      },
    ],
    strategy: [
      {
        ...at(second),
        kind: 'behind',
        reason: 'has not heard of the change yet',
        nextStep: null,
      },
    ],
  }
  const keys = [
    ...shown,
    ...Array.from(
      { length: Math.max(0, count - shown.length) },
      (_, index) => [`databases.shard_${index + 1}`, `/srv/shards/${index + 1}`] as const,
    ),
  ].slice(0, count)
  return {
    node: here,
    version: 10 + count,
    isConfirmed: true,
    settings: keys
      .map(([key, value], index) => ({
        key,
        value,
        version: 11 + index,
        changedWallMs: Date.now() - 86_400_000 * index - 60_000,
        changedBy: index % 3 === 2 ? '' : 'ann',
        changedAt: here,
        exceptions: exceptions[key] ?? [],
      }))
      .sort((one, other) => (one.key < other.key ? -1 : 1)),
    members: nodes.slice(1).map((name) => ({
      peerId: `12D3KooW${name}`,
      name,
      isUp: name !== others[0],
      version: name === others[0] ? null : 10 + count,
      problem: null,
    })),
  }
}
