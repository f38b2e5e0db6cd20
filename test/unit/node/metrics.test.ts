import { describe, expect, it } from 'vitest'
import { InspectedNode, latency, linesOf, member, query } from '../../support/inspected-node.ts'

describe('the text', () => {
  it('shows the counters of the node as counters, and values as gauges, in base units', async () => {
    const node = new InspectedNode()
    node.counters = { membershipPingsSent: 12, datagramsDroppedForged: 3, queueWaiting: 4 }
    node.reading = {
      cpuPercent: 20,
      memoryPercent: 50,
      memoryBytes: 4e9,
      processCpuPercent: 150,
      eventLoopDelayMs: 2,
    }
    node.status = {
      databases: [
        {
          problem: null,
          name: 'flights',
          role: 'replica',
          engine: 'duckdb',
          ready: true,
          lagMs: 1500,
        },
      ],
    }
    const text = await node.metrics().text()
    expect(text).toContain(
      '# TYPE reedbase_pings_sent_total counter\nreedbase_pings_sent_total 12\n',
    )
    expect(text).toContain('# TYPE reedbase_queries_waiting gauge\nreedbase_queries_waiting 4\n')
    expect(linesOf(text, 'reedbase_datagrams_dropped_total')).toContain(
      'reedbase_datagrams_dropped_total{reason="forged"} 3',
    )
    expect(linesOf(text, 'reedbase_cpu_ratio')).toEqual(['reedbase_cpu_ratio 0.25'])
    expect(linesOf(text, 'reedbase_node_cpu_cores')).toEqual(['reedbase_node_cpu_cores 1.5'])
    expect(linesOf(text, 'reedbase_event_loop_delay_seconds')).toEqual([
      'reedbase_event_loop_delay_seconds 0.002',
    ])
    expect(linesOf(text, 'reedbase_database_replication_lag_seconds')).toEqual([
      'reedbase_database_replication_lag_seconds{database="flights"} 1.5',
    ])
    expect(linesOf(text, 'reedbase_info')).toEqual([
      'reedbase_info{version="1.2.3",build="",node="self",peer_id="self",datacenter="north",rack="r1"} 1',
    ])
  })

  it('shows the current value of a counter at each reading', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    node.counters = { membershipPingsSent: 5 }
    await Promise.all([metrics.text(), metrics.samples(), metrics.text()])
    node.counters = { membershipPingsSent: 6 }
    expect(linesOf(await metrics.text(), 'reedbase_pings_sent_total')).toEqual([
      'reedbase_pings_sent_total 6',
    ])
  })

  it('is computed once for simultaneous requests', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    const asked = [metrics.text(), metrics.text()]
    const [first, second] = await Promise.all(asked)
    expect(asked[0]).toBe(asked[1])
    node.counters = { membershipPingsSent: 5 }
    expect(second).toBe(first)
    expect(await metrics.text()).not.toBe(first)
  })

  it('shows whether etcd answers, only on nodes that use it', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    const shown = async () => linesOf(await metrics.text(), 'reedbase_coordination_etcd_up')
    expect(await shown()).toEqual([])
    node.status = { etcd: { server: 'etcd1:2379', problem: null } }
    expect(await shown()).toEqual(['reedbase_coordination_etcd_up 1'])
    node.status = { etcd: { server: 'etcd1:2379', problem: 'no answer' } }
    expect(await shown()).toEqual(['reedbase_coordination_etcd_up 0'])
  })

  it('shows settings of the mesh that fail here, and whether this node has the last ones', async () => {
    const node = new InspectedNode()
    const problem = { key: 'cpuThreshold', reason: 'gone from etcd', nextStep: '' }
    node.status = { settings: { version: 7, problems: [problem] } }
    const text = await node.metrics().text()
    expect(linesOf(text, 'reedbase_settings_failed')).toEqual(['reedbase_settings_failed 1'])
    expect(linesOf(text, 'reedbase_settings_version')).toEqual(['reedbase_settings_version 7'])
  })

  it('omits series with unknown values', async () => {
    const text = await new InspectedNode().metrics().text()
    expect(linesOf(text, 'reedbase_event_loop_delay_seconds')).toEqual([])
    expect(linesOf(text, 'reedbase_forward_ratio')).toEqual([])
    expect(linesOf(text, 'reedbase_latency_average_seconds')).toEqual([])
    expect(linesOf(text, 'reedbase_alerts_firing')).toEqual([])
    expect(linesOf(text, 'reedbase_tables_writable')).toEqual([])
  })

  it('includes alerts and tables, with 0 for resolved rules', async () => {
    const metrics = new InspectedNode().nodeMetrics()
    const alert = {
      severity: 'critical',
      node: null,
      isDrill: false,
      value: 1,
      threshold: 0,
      unit: '',
      summary: '',
      sinceWallMs: 0,
      firedAtWallMs: 0,
      resolvedAtWallMs: null,
    } as const
    metrics.alerts = {
      list: () => [
        { ...alert, rule: 'cpu', subject: 'a', state: 'firing' },
        { ...alert, rule: 'cpu', subject: 'b', state: 'firing' },
        { ...alert, rule: 'memory', subject: '', state: 'resolved' },
      ],
    }
    metrics.recording = {
      bytes: 5,
      counters: { rowsWritten: 9, rowsDropped: 2 },
      problem: () => ({ code: 'disk-full', message: '', sinceWallMs: 0 }),
    }
    const text = await metrics.exporter.text()
    expect(linesOf(text, 'reedbase_alerts_firing')).toEqual([
      'reedbase_alerts_firing{rule="cpu",severity="critical"} 2',
      'reedbase_alerts_firing{rule="memory",severity="critical"} 0',
    ])
    expect(linesOf(text, 'reedbase_tables_writable')).toEqual(['reedbase_tables_writable 0'])
    expect(linesOf(text, 'reedbase_tables_rows_total')).toEqual([
      'reedbase_tables_rows_total{outcome="written"} 9',
      'reedbase_tables_rows_total{outcome="dropped"} 2',
    ])
    expect(linesOf(text, 'reedbase_tables_size_bytes')).toEqual(['reedbase_tables_size_bytes 5'])
  })
})

describe('peers', () => {
  it('have series by name with their known values', async () => {
    const node = new InspectedNode()
    node.members.push(
      member('b', {
        name: 'remote1',
        latency: latency(4),
        load: {
          cpuPercent: 30,
          memoryPercent: 10,
          inFlight: 2,
          overloaded: false,
          drill: false,
          ageMs: 0,
        },
      }),
      member('c', { name: 'remote2', state: 'suspect', status: 'degraded' }),
      member('d', { name: 'gone', state: 'left' }),
    )
    node.latencies.set('b', latency(4))
    node.latencies.set(
      'c',
      latency(Infinity, { samples: 0, lossRatio: 1, consecutiveFailures: 2, quality: 0 }),
    )
    const text = await node.metrics().text()
    expect(linesOf(text, 'reedbase_peer_up')).toEqual([
      'reedbase_peer_up{peer="remote1"} 1',
      'reedbase_peer_up{peer="remote2"} 0',
    ])
    expect(linesOf(text, 'reedbase_peer_latency_p99_seconds')).toEqual([
      'reedbase_peer_latency_p99_seconds{peer="remote1"} 0.008',
    ])
    expect(linesOf(text, 'reedbase_peer_packet_loss_ratio')).toEqual([
      'reedbase_peer_packet_loss_ratio{peer="remote1"} 0',
      'reedbase_peer_packet_loss_ratio{peer="remote2"} 1',
    ])
    expect(linesOf(text, 'reedbase_peer_cpu_ratio')).toEqual([
      'reedbase_peer_cpu_ratio{peer="remote1"} 0.3',
    ])
    expect(linesOf(text, 'reedbase_peers')).toEqual([
      'reedbase_peers{status="healthy"} 1',
      'reedbase_peers{status="degraded"} 1',
      'reedbase_peers{status="unhealthy"} 0',
    ])
    expect(linesOf(text, 'reedbase_latency_average_seconds')).toEqual([
      'reedbase_latency_average_seconds 0.004',
    ])
  })

  it('have series for at most 256, and lose them when they leave', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    const others = Array.from({ length: 260 }, (_, index) => member(`p${index}`))
    node.members.push(...others)
    node.tell((observer) => observer.handleRtt?.('p0', 3, 'datagram'))
    expect(linesOf(await metrics.text(), 'reedbase_peer_up')).toHaveLength(256)
    node.tell((observer) => {
      observer.handleRtt?.('p0', 3, 'datagram')
      observer.handleRtt?.('p259', 3, 'datagram')
    })
    const before = await metrics.text()
    expect(linesOf(before, 'reedbase_peers_unlabelled')).toEqual(['reedbase_peers_unlabelled 4'])
    expect(linesOf(before, 'reedbase_peer_round_trip_seconds_count')).toEqual([
      'reedbase_peer_round_trip_seconds_count{peer="p0"} 1',
    ])
    node.members = node.members.filter(({ name }) => name !== 'p0')
    const after = await metrics.text()
    expect(after).not.toContain('peer="p0"')
    expect(linesOf(after, 'reedbase_peer_up')).toHaveLength(256)
    expect(linesOf(after, 'reedbase_peers_unlabelled')).toEqual(['reedbase_peers_unlabelled 3'])
  })
})

describe('a peer whose shown name changes', () => {
  it('has series under the new name only', async () => {
    const node = new InspectedNode()
    node.members.push(member('b', { name: 'remote1' }))
    const metrics = node.metrics()
    node.tell((observer) => observer.handleRtt?.('b', 3, 'ping'))
    expect(linesOf(await metrics.text(), 'reedbase_peer_round_trip_seconds_count')).toEqual([
      'reedbase_peer_round_trip_seconds_count{peer="remote1"} 1',
    ])
    node.members[1] = member('b', { name: 'remote1~abc123' })
    const text = await metrics.text()
    expect(text).not.toContain('peer="remote1"')
    node.tell((observer) => observer.handleRtt?.('b', 3, 'ping'))
    expect(linesOf(await metrics.text(), 'reedbase_peer_round_trip_seconds_count')).toEqual([
      'reedbase_peer_round_trip_seconds_count{peer="remote1~abc123"} 1',
    ])
  })
})

describe('observed events', () => {
  it('count queries by database, outcome and target', async () => {
    const node = new InspectedNode()
    node.members.push(
      member('b', { rack: 'r1' }),
      member('c', { rack: 'r2' }),
      member('d', { datacenter: 'south' }),
    )
    const metrics = node.metrics()
    const ran = (peerId: string): void => {
      node.tell((observer) =>
        observer.handleQuery?.({ ...query, executedBy: { peerId, name: peerId } }),
      )
    }
    for (const peerId of ['self', 'self', 'b', 'c', 'd', 'unknown']) ran(peerId)
    node.tell((observer) => {
      observer.handleQuery?.({ ...query, sentBy: 'b' })
      observer.handleQuery?.({
        ...query,
        outcome: 'error',
        executedBy: null,
        decisionUs: null,
        rows: 0,
      })
      observer.handleQuery?.({ ...query, database: 'reedbase' })
    })
    const text = await metrics.text()
    expect(linesOf(text, 'reedbase_locality_hits_total')).toEqual([
      'reedbase_locality_hits_total{locality="node"} 2',
      'reedbase_locality_hits_total{locality="rack"} 1',
      'reedbase_locality_hits_total{locality="datacenter"} 1',
    ])
    expect(linesOf(text, 'reedbase_cross_datacenter_queries_total')).toEqual([
      'reedbase_cross_datacenter_queries_total 1',
    ])
    expect(linesOf(text, 'reedbase_database_queries_total')).toEqual([
      'reedbase_database_queries_total{database="flights",access="read",outcome="ok"} 7',
      'reedbase_database_queries_total{database="flights",access="read",outcome="error"} 1',
    ])
    expect(linesOf(text, 'reedbase_query_rows_total')).toEqual([
      'reedbase_query_rows_total{database="flights"} 21',
    ])
    expect(linesOf(text, 'reedbase_routing_decision_seconds_count')).toEqual([
      'reedbase_routing_decision_seconds_count 7',
    ])
    expect(linesOf(text, 'reedbase_routing_decision_seconds_bucket').slice(2, 4)).toEqual([
      'reedbase_routing_decision_seconds_bucket{le="0.000025"} 0',
      'reedbase_routing_decision_seconds_bucket{le="0.00005"} 7',
    ])
    expect(linesOf(text, 'reedbase_query_duration_seconds_sum')).toEqual([
      expect.stringMatching(/\{database="flights"\} 0\.1[56]/),
    ])
  })

  it('have labels for 64 databases and one for the rest', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    for (let index = 0; index < 70; index++)
      node.tell((observer) => observer.handleQuery?.({ ...query, database: `d${index}` }))
    const lines = linesOf(await metrics.text(), 'reedbase_database_queries_total')
    expect(lines).toHaveLength(65)
    expect(lines.at(-1)).toBe(
      'reedbase_database_queries_total{database="other",access="read",outcome="ok"} 6',
    )
  })

  it('have no labels for databases that do not exist, whatever clients ask for', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    const ask = (database: string, outcome: 'ok' | 'error'): void =>
      node.tell((observer) => observer.handleQuery?.({ ...query, database, outcome }))
    for (let index = 0; index < 10_000; index++) ask(`flihgts${index}`, 'error')
    ask('flights', 'ok')
    expect(linesOf(await metrics.text(), 'reedbase_database_queries_total')).toEqual([
      'reedbase_database_queries_total{database="other",access="read",outcome="error"} 10000',
      'reedbase_database_queries_total{database="flights",access="read",outcome="ok"} 1',
    ])
    expect(linesOf(await metrics.text(), 'reedbase_query_duration_seconds_count')).toHaveLength(2)
  })

  it('give the label of a removed database to another one', async () => {
    const node = new InspectedNode()
    const serve = (names: readonly string[]): void => {
      const self = member('self', { local: true })
      const databases = names.map((name) => ({ name, role: 'replica' as const, engine: 'duckdb' }))
      node.members = [{ ...self, record: { ...self.record, databases } }]
      node.nowMs += 1_000
      for (const database of names)
        node.tell((observer) => observer.handleQuery?.({ ...query, database, outcome: 'error' }))
    }
    const metrics = node.metrics()
    const all = Array.from({ length: 64 }, (_, index) => `d${index}`)
    serve(all)
    serve([...all.slice(1), 'fresh'])
    const lines = linesOf(await metrics.text(), 'reedbase_database_queries_total')
    expect(lines).toHaveLength(64)
    expect(lines.some((line) => line.includes('"d0"'))).toBe(false)
    expect(lines.some((line) => line.includes('"fresh"'))).toBe(true)
  })

  it('count checks, their failures and membership events', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    node.tell((observer) => {
      observer.handleRtt?.('b', 3, 'ping')
      observer.handleLost?.('b', 'ping')
      observer.handleLost?.('b', 'datagram')
      observer.handleEvent?.({
        type: 'quorum-lost',
        atWallMs: 0,
        reason: '',
        reachable: 1,
        known: 3,
        needed: 2,
      })
    })
    const text = await metrics.text()
    expect(linesOf(text, 'reedbase_health_checks_total')).toEqual([
      'reedbase_health_checks_total{kind="ping"} 2',
      'reedbase_health_checks_total{kind="datagram"} 1',
    ])
    expect(linesOf(text, 'reedbase_health_check_failures_total')).toEqual([
      'reedbase_health_check_failures_total{kind="ping"} 1',
      'reedbase_health_check_failures_total{kind="datagram"} 1',
    ])
    expect(linesOf(text, 'reedbase_events_total')).toEqual([
      'reedbase_events_total{type="quorum-lost"} 1',
    ])
  })

  it('include a member from its first event', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    const late = member('late')
    const event = {
      type: 'member-joined',
      atWallMs: 0,
      record: late.record,
      name: late.name,
      from: '',
      reason: '',
      sinceProbeMs: null,
      evidence: null,
      suspectedBy: null,
      confirmedBy: [],
      probeMs: null,
      suspicionMs: null,
    } as const
    node.tell((observer) => {
      observer.handleRtt?.('late', 3, 'ping')
      observer.handleEvent?.(event)
      observer.handleRtt?.('late', 3, 'ping')
    })
    node.members.push(late)
    expect(linesOf(await metrics.text(), 'reedbase_peer_round_trip_seconds_count')).toEqual([
      'reedbase_peer_round_trip_seconds_count{peer="late"} 1',
    ])
    node.tell((observer) => observer.handleEvent?.({ ...event, type: 'member-left' }))
    node.members.pop()
    expect(await metrics.text()).not.toContain('peer="late"')
  })

  it('are ignored after the node has stopped', () => {
    const node = new InspectedNode()
    node.metrics()
    expect(node.observers.size).toBe(1)
    for (const close of node.closing) close()
    expect(node.observers.size).toBe(0)
  })
})

describe('rates', () => {
  it('cover the last minute, or the time since the start', async () => {
    const node = new InspectedNode()
    node.nowMs = 10_000
    const metrics = node.metrics()
    node.counters = { datagramsSent: 100, queriesLocal: 15, queriesForwarded: 5 }
    expect(linesOf(await metrics.text(), 'reedbase_message_rate')).toEqual([
      'reedbase_message_rate 10.5',
    ])
    expect(linesOf(await metrics.text(), 'reedbase_forward_ratio')).toEqual([
      'reedbase_forward_ratio 0.25',
    ])
    for (node.nowMs = 20_000; node.nowMs <= 600_000; node.nowMs += 7_000) {
      node.counters = { datagramsSent: node.nowMs / 100, queriesLocal: 15, queriesForwarded: 5 }
      await metrics.samples()
    }
    node.nowMs = 600_000
    node.counters = { datagramsSent: 6_000, queriesLocal: 15, queriesForwarded: 5 }
    const text = await metrics.text()
    expect(Number(linesOf(text, 'reedbase_message_rate')[0]?.split(' ')[1])).toBeCloseTo(10, 6)
    expect(linesOf(text, 'reedbase_forward_ratio')).toEqual([])
  })
})

describe('the host', () => {
  it('is read in the background after the first time, at most every 15 s', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    expect(linesOf(await metrics.text(), 'reedbase_host_disk_available_bytes')).toEqual([
      'reedbase_host_disk_available_bytes 40',
    ])
    node.nowMs += 14_999
    await metrics.text()
    expect(node.hostReads).toBe(1)
    const { promise, resolve } = Promise.withResolvers<never>()
    node.host = () => promise
    node.nowMs += 1
    expect(linesOf(await metrics.text(), 'reedbase_host_network_sent_bytes_total')).toEqual([
      'reedbase_host_network_sent_bytes_total{interface="eth0"} 10',
    ])
    await metrics.text()
    expect(node.hostReads).toBe(2)
    resolve(undefined as never)
  })

  it('loses only its own series when it cannot be read', async () => {
    const node = new InspectedNode()
    const metrics = node.metrics()
    await metrics.text()
    node.host = () => Promise.reject(new Error('no such file'))
    node.nowMs += 15_000
    await metrics.text()
    const text = await metrics.text()
    expect(linesOf(text, 'reedbase_host_disk_read_bytes_total')).toEqual([])
    expect(linesOf(text, 'reedbase_quorum_held')).toEqual(['reedbase_quorum_held 1'])
  })
})

describe('the samples', () => {
  it('equal those of the text without buckets', async () => {
    const node = new InspectedNode()
    node.members.push(member('b'))
    const metrics = node.metrics()
    node.tell((observer) => observer.handleRtt?.('b', 3, 'ping'))
    const samples = await metrics.samples()
    const lines = (await metrics.text())
      .split('\n')
      .filter((line) => line !== '' && !line.startsWith('#') && !line.includes('_bucket{'))
    expect(samples).toHaveLength(lines.length)
    expect(samples).toContainEqual({
      name: 'reedbase_peer_round_trip_seconds_count',
      labels: { peer: 'b' },
      value: 1,
    })
    expect(samples).toContainEqual({
      name: 'reedbase_members',
      labels: { state: 'alive' },
      value: 1,
    })
    expect(samples.filter(({ name }) => name.endsWith('_bucket'))).toEqual([])
  })
})
