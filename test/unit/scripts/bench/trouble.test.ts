import { describe, expect, it } from 'vitest'
import {
  figuresOf,
  judgeRows,
  type Row,
  type Trace,
} from '../../../../scripts/bench/trouble/figures.ts'
import { groupLines } from '../../../../scripts/bench/trouble/logs.ts'
import type { CopyName } from '../../../../scripts/bench/trouble/site.ts'

interface Read {
  readonly tookMs?: number
  readonly copy?: CopyName
  readonly error?: string
}

/** Ten reads a second for an event of 12 s. By default the spare copy answers each in 5 ms. */
function row(event: Row['event'], way: Row['way'], readAt: (ms: number) => Read = () => ({})): Row {
  const trace: Trace = { samples: [], answers: [] }
  for (let dueMs = 0; dueMs < 12_000; dueMs += 100) {
    const { tookMs = 5, copy = 'spare', error } = readAt(dueMs)
    trace.samples.push({ dueMs, tookMs, isAway: copy !== 'sick', ...(error && { error }) })
    if (error === undefined) trace.answers.push({ sentMs: dueMs, copy })
  }
  return { engine: 'postgres', event, way, rounds: [figuresOf(trace, { fromMs: 0, toMs: 12_000 })] }
}

function missed(...rows: Row[]): string[] {
  return judgeRows([row('calm', 'beside'), ...rows])
    .filter(({ isLoss }) => isLoss)
    .map(({ text }) => text.replace(/^.*?, /, ''))
}

describe('the targets of bench trouble', () => {
  it('allow slow reads in the first 2 s, but none over 3 s', () => {
    const slowAtFirst = (tookMs: number): Row =>
      row('disk', 'beside', (ms) => (ms < 2_000 ? { tookMs } : {}))
    expect(missed(slowAtFirst(3_000))).toEqual([])
    expect(missed(slowAtFirst(3_100))).toEqual(['longest read, ms: 3100, at most 3000'])
  })

  it('compare the 95th percentile with the calm one', () => {
    expect(missed(row('busy', 'beside', () => ({ tookMs: 66 })))).toEqual([
      '95 %, ms: 66, at most 65',
    ])
  })

  it('allow no failed read through a node, and do not judge the other ways', () => {
    const failsOnce = (ms: number): Read => (ms === 0 ? { error: '58P01' } : {})
    expect(missed(row('lost', 'beside', failsOnce), row('lost', 'direct', failsOnce))).toEqual([
      'failed reads: 1, at most 0',
    ])
  })

  it('spare the primary only while another replica is well', () => {
    const halfMoved = (ms: number): Read => ({ copy: ms % 200 === 0 ? 'primary' : 'sick' })
    expect(missed(row('lag', 'beside', halfMoved))).toEqual([])
    expect(missed(row('busy', 'beside', halfMoved))).toEqual([
      'moved reads at the primary, %: 100, at most 50',
    ])
  })

  it('count only the answers that arrive during a flood', () => {
    const late = row('flood', 'beside', (ms) => (ms >= 7_000 ? { tookMs: 9_000 } : {}))
    expect(missed(late, row('flood', 'direct'))).toEqual([
      'rate, to an even spread: 0.5, at least 0.9',
    ])
  })
})

it('groups the log lines of a node that differ only in numbers', () => {
  const texts = ['slow query: 1.2 s', 'reads leave', 'slow query: 3 s']
  expect(groupLines(texts.map((text, seconds) => ({ node: 'sick', seconds, text })))).toEqual([
    { node: 'sick', seconds: 0, text: 'slow query: 1.2 s', count: 2 },
    { node: 'sick', seconds: 1, text: 'reads leave', count: 1 },
  ])
})
