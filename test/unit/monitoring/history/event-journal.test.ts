import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { NodeListener } from '../../../../src/monitoring/inspection.ts'
import { EventStream } from '../../../../src/monitoring/events/event-stream.ts'
import {
  EventJournal,
  type EventJournalDeps,
  JOURNAL_EVENTS_MAX,
} from '../../../../src/monitoring/history/event-journal.ts'
import type { AlertView } from '../../../../src/monitoring/alerts/views.ts'
import { measuredNode, type MeasuredNode } from './recording/measured-node.ts'

let node: MeasuredNode
let listeners: NodeListener[]
let alerts: EventStream<AlertView>
let isDrill: boolean
let closers: Array<() => Promise<void> | void>

beforeEach(async () => {
  node = await measuredNode('2026-11-20T12:00:00Z')
  listeners = []
  closers = []
  isDrill = false
  alerts = new EventStream<AlertView>()
})
afterEach(async () => {
  await stop()
  await node.remove()
})

function open(isRecorded = true): EventJournal {
  const { clock, log, dataDir } = node
  return new EventJournal({
    inspection: {
      name: 'near',
      clock,
      log,
      dataDir,
      observe: (listener: NodeListener) => {
        listeners.push(listener)
        return () => undefined
      },
      onClose: (_what: string, close: () => Promise<void>) => closers.push(close),
      load: () => ({ drill: isDrill }),
    } as unknown as EventJournalDeps['inspection'],
    alerts: { changes: (signal) => alerts.subscribe([], signal) },
    isRecorded,
  })
}

async function stop(): Promise<void> {
  for (const close of closers.splice(0)) await close()
  listeners = []
}

function publish(type: string, name: string): void {
  const event = { type, name, atWallMs: node.clock.wallMs(), reason: '', record: {} }
  for (const { handleEvent } of listeners) handleEvent?.(event as never)
}

async function titles(journal: EventJournal): Promise<string[]> {
  return (await journal.between(0, Infinity)).map(({ title }) => title)
}

describe('the event journal', () => {
  it('keeps events for the next run, but not the members found at the start', async () => {
    const first = open()
    publish('member-joined', 'far')
    node.clock.advance(60_000)
    publish('member-joined', 'late, "quoted"')
    publish('member-suspected', 'far')
    publish('member-failed', 'far')
    isDrill = true
    for (const { handleReading } of listeners) handleReading?.({} as never)
    const expected = ['near started', 'late, "quoted" joined', 'far failed', 'Drill started']
    expect(await titles(first)).toEqual(expected)
    await stop()
    expect(await titles(open())).toEqual([...expected, 'near started'])
  })

  it('marks alerts when they fire, except those of drills', async () => {
    const journal = open(false)
    const alert = { state: 'firing', isDrill: false, summary: 'CPU is high.', firedAtWallMs: 5 }
    alerts.publish({ ...alert, isDrill: true, summary: 'A drill.' } as AlertView)
    alerts.publish(alert as AlertView)
    alerts.publish({ ...alert, state: 'resolved' } as AlertView)
    await expect
      .poll(() => journal.between(0, 10))
      .toEqual([{ atWallMs: 5, kind: 'alert', title: 'CPU is high.' }])
  })

  it('holds a bounded number of events, in memory and on disk', async () => {
    const journal = open()
    await journal.between(0, 1)
    for (let round = 0; round < 7; round++) {
      for (let event = 0; event < 2_000; event++)
        publish('member-failed', `member-${round}-${event}`)
      await stop()
      open()
    }
    const kept = await titles(open())
    expect(kept).toHaveLength(JOURNAL_EVENTS_MAX)
    const size = async (name: string): Promise<number> =>
      (await readFile(join(node.dataDir, 'history', name))).length
    expect((await size('events.csv.1')) + (await size('events.csv'))).toBeLessThan(1_500_000)
  })

  it('skips lines that are not events', async () => {
    await open().between(0, 1)
    await stop()
    await writeFile(
      join(node.dataDir, 'history/events.csv'),
      'timestamp,kind,title\n2026-11-19T00:00:00.000Z,failed,far failed\n2026-11-19,exploded,x\n\0"',
    )
    expect(await titles(open())).toEqual(['far failed', 'near started'])
  })
})
