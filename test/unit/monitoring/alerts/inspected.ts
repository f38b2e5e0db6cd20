/** The part of a node's inspection that alerts read, with figures that a test sets. */
import { Listeners } from '../../../../src/base/listeners.ts'
import type { NodeInspection, NodeListener } from '../../../../src/monitoring/inspection.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import type { LoadReading } from '../../../../src/mesh/load/core/types.ts'
import type { NodeStatusView } from '../../../../src/node/status-view.ts'
import type { EtcdView, GroupView } from '../../../../src/coordination/views.ts'
import type { PrepareReload } from '../../../../src/node/control/reloading.ts'
import type { EventView } from '../../../../src/monitoring/events/views.ts'
import type { QueryRecord } from '../../../../src/queries/log/views.ts'
import type { DatabaseView, TableDifferenceView } from '../../../../src/databases/views.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { NO_POOLING } from '../../../support/no-pooling.ts'

export interface Peer {
  readonly name: string
  readonly p99Ms: number | null
  readonly state?: string
  readonly sinceWallMs?: number
  readonly databases?: ReadonlyArray<{
    readonly name: string
    readonly role: string
    readonly engine?: string
  }>
}

/** Signal sources of a node that has neither history nor certificates. */
export const plain = { recording: null, certificates: () => [] } as const

export function inspected(settings: object = {}) {
  const clock = new VirtualClock()
  const log = createRecordingLog()
  const listeners = new Listeners<NodeListener>(log)
  const figures = {
    peers: [] as Peer[],
    offsetsMs: [] as number[],
    hasQuorum: true,
    differences: [] as TableDifferenceView[],
    databases: [] as DatabaseView[],
    events: [] as EventView[],
    receivers: [] as readonly number[],
    reload: (_changed: object): Promise<void> => Promise.resolve(),
    /** Load that a fire drill reports; null without one. */
    drill: null as { readonly cpuPercent: number; readonly memoryPercent: number } | null,
    partition: null as { readonly away: number; readonly reachable: number } | null,
    coordination: null as GroupView | null,
    etcd: null as EtcdView['etcd'] | null,
  }
  const status = () =>
    ({
      databases: [{ name: 'users' }],
      quorum: { hasQuorum: figures.hasQuorum, reachable: 2, known: 5, needed: 3 },
      partition: figures.partition,
      coordination: figures.coordination,
      etcd: figures.etcd,
      ...{ listedServers: [], refusedPrimaries: [], pauses: [], transactionsInDoubt: [] },
    }) as unknown as NodeStatusView
  const members = () =>
    figures.peers.map(({ name, p99Ms, state = 'alive', sinceWallMs = 0, databases = [] }) => ({
      name,
      record: { peerId: name, databases },
      stateSinceWallMs: sinceWallMs,
      removedBy: null,
      local: false,
      denied: false,
      state,
      latency: p99Ms === null ? null : { samples: 5, p99Ms },
    }))
  const inspection = {
    clock,
    log,
    status,
    members,
    differences: () => figures.differences,
    databases: () => figures.databases,
    recentEvents: () => figures.events,
    isDraining: () => false,
    onReload: (_keys: readonly string[], prepare: PrepareReload) => {
      figures.reload = async (changed: object) => {
        ;(await prepare(parseNodeOptions(changed, '/'), {})).apply()
      }
    },
    announceAlertReceivers: (marks: readonly number[]) => {
      figures.receivers = marks
    },
    load: () => ({
      cpuPercent: 1,
      memoryPercent: 1,
      ...figures.drill,
      drill: figures.drill !== null,
    }),
    peerId: '12D3KooWself',
    name: 'self',
    options: parseNodeOptions(settings, '/'),
    pooling: NO_POOLING,
    clockOffsets: () =>
      figures.offsetsMs.map((aheadMs, index) => ({ peerId: String(index), aheadMs })),
    observe: (listener: NodeListener) => listeners.add(listener),
  } as unknown as NodeInspection
  const reading = (cpuPercent: number, memoryPercent = 10): void => {
    listeners.notify((listener) =>
      listener.handleReading?.({ cpuPercent, memoryPercent } as LoadReading),
    )
  }
  const query = (record: Partial<QueryRecord>): void => {
    const ended = {
      sentBy: null,
      database: 'users',
      decision: 'local',
      reason: 'Local CPU 85% exceeds threshold 80%',
      isShortage: true,
      decisionUs: 50,
      ...record,
    } as QueryRecord
    listeners.notify((listener) => listener.handleQuery?.(ended))
  }
  return { clock, log, listeners, figures, inspection, reading, query }
}
