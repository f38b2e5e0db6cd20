/** Metrics of this node's load and health, its host, its peers and the paths to them. */
import {
  counted,
  counterBy,
  gauge,
  gaugeBy,
  ofPeers,
  type ReadDefinition,
  type Sight,
} from '../../base/metrics/definition.ts'

const seconds = (ms: number | null | undefined): number | null =>
  ms === null || ms === undefined ? null : ms / 1000
const ratio = (percent: number | null | undefined): number | null =>
  percent === null || percent === undefined ? null : percent / 100

export const healthMetrics: readonly ReadDefinition[] = [
  gaugeBy(
    'info',
    ['version', 'node', 'peer_id', 'datacenter', 'rack'],
    'Always 1. version: of the software. node: its name. peer_id, datacenter, rack: from its member record.',
    ({ status, self: { record } }) => [
      [
        {
          version: status.version,
          node: status.name,
          peer_id: status.peerId,
          datacenter: record.datacenter,
          rack: record.rack,
        },
        1,
      ],
    ],
    'state',
  ),
  gauge(
    'start_time_seconds',
    'Start time of this node.',
    ({ startedWallMs }) => startedWallMs / 1000,
    'Unix time',
  ),

  gauge(
    'latency_average_seconds',
    'Mean smoothed round trip to the peers that are up.',
    ({ health }) => seconds(health.latencyMs),
  ),
  gauge(
    'packet_loss_ratio',
    'Share of the last 100 pings and datagrams without an answer, averaged over the peers that are up.',
    ({ health }) => health.lossRatio,
  ),
  gauge(
    'connection_quality_ratio',
    'Mean path quality over the peers that are up: 1 is near, steady and lossless.',
    ({ health }) => health.quality,
  ),

  ofPeers(
    'peer_up',
    '1 while the member is alive, 0 while it is joining, suspect or failed.',
    ({ member }) => member.state === 'alive',
    'state',
  ),
  ofPeers(
    'peer_healthy',
    '1 while this node considers the peer healthy.',
    ({ member }) => member.status === 'healthy',
    'state',
  ),
  ofPeers('peer_latency_seconds', 'Smoothed round trip, as used for routing.', ({ latency }) =>
    seconds(latency?.smoothedMs),
  ),
  ofPeers('peer_latency_mean_seconds', 'Mean of the last 100 round trips.', ({ latency }) =>
    seconds(latency?.meanMs),
  ),
  ofPeers(
    'peer_latency_p99_seconds',
    '99th percentile of the last 100 round trips.',
    ({ latency }) => seconds(latency?.p99Ms),
  ),
  ofPeers(
    'peer_jitter_seconds',
    'Mean difference between consecutive round trips, over 10 s.',
    ({ traffic }) => seconds(traffic?.jitterMs),
  ),
  ofPeers(
    'peer_packet_loss_ratio',
    'Share of the last 100 pings and datagrams without an answer.',
    ({ latency }) => latency?.lossRatio ?? null,
  ),
  ofPeers(
    'peer_quality_ratio',
    'Path quality: 1 is near, steady and lossless.',
    ({ traffic, latency }) => traffic?.quality ?? latency?.quality ?? null,
  ),
  ofPeers(
    'peer_bandwidth_bytes_per_second',
    'Transfer rate of results of at least 64 KiB from the peer, over 10 s.',
    ({ traffic }) => traffic?.bandwidthBytesPerSecond ?? null,
  ),
  ofPeers(
    'peer_failed_checks',
    'Consecutive checks without an answer.',
    ({ latency }) => latency?.consecutiveFailures ?? null,
  ),
  ofPeers('peer_cpu_ratio', 'CPU use reported by the peer.', ({ member }) =>
    ratio(member.load?.cpuPercent),
  ),
  ofPeers('peer_memory_ratio', 'Memory use reported by the peer.', ({ member }) =>
    ratio(member.load?.memoryPercent),
  ),
  ofPeers(
    'peer_queries_in_flight',
    'Running and waiting queries reported by the peer.',
    ({ member }) => member.load?.inFlight ?? null,
  ),

  gauge(
    'cpu_ratio',
    'CPU use relative to the limit of the host or control group, whichever is tighter; smoothed, as used for routing.',
    ({ status }) => ratio(status.load.cpuPercent),
  ),
  gauge(
    'memory_ratio',
    'Memory use relative to the limit of the host or control group, whichever is tighter, as used for routing.',
    ({ status }) => ratio(status.load.memoryPercent),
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
    ({ status }) => status.load.overloaded,
    'state',
  ),
  gauge(
    'drill_active',
    '1 during a fire drill, which simulates the load.',
    ({ status }) => status.load.drill,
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

  gaugeBy(
    'alerts_firing',
    ['rule', 'severity'],
    'Firing alerts without those of fire drills. rule: its name in the configuration. severity: warning or critical.',
    firingAlerts,
  ),
  gaugeBy(
    'alert_active',
    ['rule', 'severity', 'node', 'subject', 'drill'],
    '1 for each firing alert, at most 100. rule, severity: as in reedbase_alerts_firing. node: the member to look at. subject: the watched object, such as a database. drill: true if only a fire drill causes it.',
    ({ alerts }) =>
      (alerts ?? [])
        .filter(({ state }) => state === 'firing')
        .slice(0, 100)
        .map(({ rule, severity, node, subject, isDrill }) => [
          { rule, severity, node: node ?? '', subject, drill: String(isDrill) },
          1,
        ]),
    'state',
  ),
  gauge(
    'tables_size_bytes',
    'Size of the tables in the data folder; absent if none are written.',
    ({ tables }) => tables?.bytes ?? null,
  ),
  gauge(
    'tables_writable',
    '0 while the tables in the data folder cannot be written; absent if none are.',
    ({ tables }) => (tables === null ? null : tables.problem() === null),
    'state',
  ),
  counterBy(
    'tables_rows',
    ['outcome'],
    'Rows for the tables in the data folder. outcome: written or dropped (limit reached, or disk error).',
    ({ tables }) =>
      tables === null
        ? []
        : [
            [{ outcome: 'written' }, tables.counters.rowsWritten],
            [{ outcome: 'dropped' }, tables.counters.rowsDropped],
          ],
  ),
  counterBy(
    'application_series_dropped',
    [],
    'Values of application metrics dropped because of invalid labels or too many series.',
    ({ seriesDropped }) => [[{}, seriesDropped]],
  ),
]

function ofInterfaces(
  name: string,
  what: string,
  figure: 'receivedBytes' | 'sentBytes' | 'errors',
): ReadDefinition {
  return counterBy(
    name,
    ['interface'],
    `${what} by network interface. interface: its name; at most 16, without loopback.`,
    ({ host }) =>
      (host?.interfaces ?? []).map((one) => [{ interface: one.name }, one[figure]] as const),
  )
}

/** A rule with a recently resolved alert keeps its series at 0, so that the end is visible. */
function firingAlerts({ alerts }: Sight): Array<readonly [Record<string, string>, number]> {
  const counts = new Map<string, [labels: Record<string, string>, count: number]>()
  for (const { rule, severity, state, isDrill } of alerts ?? []) {
    if (isDrill) continue
    const key = `${severity} ${rule}`
    const entry = counts.get(key) ?? [{ rule, severity }, 0]
    if (state === 'firing') entry[1]++
    counts.set(key, entry)
  }
  return [...counts.values()]
}
