import { describe, expect, it } from 'vitest'
import {
  historyLines,
  type HistoryRow,
  type KnownMember,
} from '../../../../src/monitoring/history/history-lines.ts'

const steps = { fromWallMs: Date.parse('2026-11-20T06:00:00Z'), stepMs: 60_000, count: 4 }
const members: readonly KnownMember[] = [
  { peerId: 'A', name: 'lyon-1', isLocal: true },
  { peerId: 'B', name: 'milan-2', isLocal: false },
]

function row(step: number, series: string, value: number, changes: Partial<HistoryRow> = {}) {
  return { step, series, labels: '', value, peak: value, last: value, ...changes }
}

const running = [0, 1, 3].map((step) => row(step, 'own', 20 + step))

describe('lines of a chart', () => {
  it('leave gaps where nothing was recorded', () => {
    const rows = [row(0, 'B', 7.1234, { peak: 30 }), row(3, 'B', 8)]
    expect(historyLines('latency', rows, { steps, members, selected: null })).toEqual([
      { name: 'milan-2', peerId: 'B', values: [7.12, null, null, 8], peaks: [30, null, null, 8] },
    ])
  })

  it('give the share of reads at replicas, with gaps where nobody read', () => {
    const [all, moved] = ['reedbase_reads_total', 'reedbase_reads_at_replicas_total']
    const rows = [row(0, all, 8), row(0, moved, 6), row(1, all, 0), row(3, all, 5)]
    const [line] = historyLines('replica-reads', rows, { steps, members, selected: null })
    expect(line?.values).toEqual([75, null, null, 0])
  })

  it('repeat the CPU load of a peer while it is unchanged, up, and this node runs', () => {
    const labels = '{"peer":"milan-2"}'
    const cpu = (step: number, ratio: number) =>
      row(step, 'reedbase_peer_cpu_ratio', ratio, { labels })
    const up = (step: number, value: number) => row(step, 'reedbase_peer_up', value, { labels })
    const read = (rows: readonly HistoryRow[]) =>
      historyLines('cpu', [...running, ...rows], { steps, members, selected: null })[1]?.values
    expect(read([cpu(-1, 0.5), up(-1, 1)])).toEqual([50, 50, null, 50])
    expect(read([cpu(-1, 0.5), up(-1, 1), cpu(1, 0.6)])).toEqual([50, 60, null, 60])
    expect(read([cpu(-1, 0.5), up(-1, 1), up(1, 0)])).toEqual([50, 50, null, null])
  })

  it('forget the load of a peer at the end of a day without a new value', () => {
    const evening = { ...steps, fromWallMs: Date.parse('2026-11-20T23:59:00Z') }
    const labels = '{"peer":"milan-2"}'
    const rows = [...running, row(-1, 'reedbase_peer_cpu_ratio', 0.5, { labels })]
    expect(
      historyLines('cpu', rows, { steps: evening, members, selected: null })[1]?.values,
    ).toEqual([50, null, null, null])
  })

  it('show the spread of many members, and the selected one', () => {
    const many = Array.from({ length: 21 }, (_, index) => ({
      peerId: `P${index}`,
      name: `n${index}`,
      isLocal: index === 0,
    }))
    const rows = many.slice(1).map(({ peerId }, index) => row(1, peerId, index + 1))
    const lines = historyLines('latency', rows, { steps, members: many, selected: 'P3' })
    expect(lines.map(({ name, values }) => [name, values[1]])).toEqual([
      ['Median', 10],
      ['95th percentile', 19],
      ['Highest', 20],
      ['n3', 3],
    ])
  })

  it('count queries of clients only, and none as 0', () => {
    const rows = [
      ...running,
      row(0, 'succeeded', 9),
      row(0, 'failed', 1),
      row(0, 'served', 4),
      row(1, 'forwarded', 2),
    ]
    expect(
      historyLines('queries', rows, { steps, members, selected: null }).map(({ name, values }) => [
        name,
        values,
      ]),
    ).toEqual([
      ['All', [6, 0, null, 0]],
      ['Forwarded', [0, 2, null, 0]],
      ['Failed', [1, 0, null, 0]],
    ])
  })
})
