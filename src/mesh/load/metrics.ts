/** Metrics of the load of this node, its host and its peers. */
import {
  type Counted,
  counted,
  counterBy,
  gauge,
  type Metrics,
  type ReadDefinition,
  ratio,
  seconds,
} from '../../base/metrics/definition.ts'
import { ofPeers } from '../membership/peer-labels.ts'
import type { MemberView } from '../membership/views.ts'
import type { HostTraffic } from './host/host-traffic.ts'
import type { LoadReading } from './core/types.ts'
import type { LoadView } from './views.ts'

interface LoadSnapshot extends Counted {
  readonly peers: readonly MemberView[]
  readonly load: LoadView
  /** The latest reading; null before the first. */
  readonly reading: LoadReading | null
  readonly host: HostTraffic | null
}

export const loadMetrics: Metrics<LoadSnapshot> = [
  ofPeers('peer_cpu_ratio', 'CPU use reported by the peer.', (member) =>
    ratio(member.load?.cpuPercent),
  ),
  ofPeers('peer_memory_ratio', 'Memory use reported by the peer.', (member) =>
    ratio(member.load?.memoryPercent),
  ),
  ofPeers(
    'peer_queries_in_flight',
    'Running and waiting queries reported by the peer.',
    (member) => member.load?.inFlight ?? null,
  ),

  gauge(
    'cpu_ratio',
    'CPU use relative to the limit of the host or control group, whichever is tighter; smoothed, as used for routing.',
    ({ load }) => ratio(load.cpuPercent),
  ),
  gauge(
    'memory_ratio',
    'Memory use relative to the limit of the host or control group, whichever is tighter, as used for routing.',
    ({ load }) => ratio(load.memoryPercent),
  ),
  gauge(
    'measured_cpu_ratio',
    'CPU use of the last second, also during a fire drill.',
    ({ reading }) => ratio(reading?.cpuPercent),
  ),
  gauge(
    'measured_memory_ratio',
    'Memory use of the last second, also during a fire drill.',
    ({ reading }) => ratio(reading?.memoryPercent),
  ),
  gauge(
    'memory_used_bytes',
    'Memory in use, on which the memory ratio is based.',
    ({ reading }) => reading?.memoryBytes ?? null,
  ),
  gauge('node_cpu_cores', 'CPU cores used by this process over the last second.', ({ reading }) =>
    ratio(reading?.processCpuPercent),
  ),
  gauge('event_loop_delay_seconds', 'Longest delay of a timer in the last second.', ({ reading }) =>
    seconds(reading?.eventLoopDelayMs),
  ),
  gauge(
    'overloaded',
    '1 while this node is overloaded and sends queries to other nodes.',
    ({ load }) => load.overloaded,
    'state',
  ),
  gauge(
    'drill_active',
    '1 during a fire drill, which simulates the load.',
    ({ load }) => load.drill,
    'state',
  ),
  counted('load_readings', 'loadReadings', 'Readings of CPU and memory.'),
  counted('load_reading_failures', 'loadReadingFailures', 'Failed readings of CPU and memory.'),

  counterBy(
    'host_disk_read_bytes',
    [],
    'Bytes read from the disks of this host since its start.',
    ({ host }) => (host?.disk ? [[{}, host.disk.readBytes]] : []),
  ),
  counterBy(
    'host_disk_written_bytes',
    [],
    'Bytes written to the disks of this host since its start.',
    ({ host }) => (host?.disk ? [[{}, host.disk.writtenBytes]] : []),
  ),
  gauge(
    'host_disk_size_bytes',
    'Size of the file system with the data folder.',
    ({ host }) => host?.folder?.sizeBytes ?? null,
  ),
  gauge(
    'host_disk_available_bytes',
    'Space available to this process on the file system with the data folder.',
    ({ host }) => host?.folder?.availableBytes ?? null,
  ),
  ofInterfaces('host_network_received_bytes', 'Bytes received', 'receivedBytes'),
  ofInterfaces('host_network_sent_bytes', 'Bytes sent', 'sentBytes'),
  ofInterfaces('host_network_errors', 'Errors in either direction', 'errors'),
]

function ofInterfaces(
  name: string,
  what: string,
  figure: 'receivedBytes' | 'sentBytes' | 'errors',
): ReadDefinition<LoadSnapshot> {
  return counterBy(
    name,
    ['interface'],
    `${what} by network interface. interface: its name; at most 16, without loopback.`,
    ({ host }) =>
      (host?.interfaces ?? []).map((one) => [{ interface: one.name }, one[figure]] as const),
  )
}
