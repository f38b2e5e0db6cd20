/**
 * The time of a page of 20 reads at a node that lists a near replica and a far primary, as a
 * multiple of that on a direct connection to the primary.
 */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { FarServers } from '../../test/support/processes/far-servers.ts'
import { readFlags } from '../flags.ts'
import { median } from '../lab/figures.ts'

const ROUNDS = 3
const READS = 20
const WRITE_EVERY_MS = 100
const WRITE_TRIPS_MAX = 1.5
const SCHEMA = 'CREATE TABLE visits AS SELECT 0 AS n'
const WRITE = 'UPDATE visits SET n = n + 1 RETURNING n'
const RECIPE = ',consistency=node,transactionReads=session'
const LAYOUTS = [
  { name: 'zones', roundTripMs: 2, pages: 8, settings: '', ratioMax: 1.2 },
  { name: 'regions', roundTripMs: 70, pages: 1, settings: '', ratioMax: 1.1 },
  { name: 'recipe', roundTripMs: 70, pages: 1, settings: RECIPE, ratioMax: 0.1 },
] as const
const usage = `npm run bench -- distance [flags]

Measures a page of ${READS} reads with a far PostgreSQL primary and a near replica, beside a direct connection. Needs a quiet machine.

  --checkout FOLDER  run the node of another built checkout, with default settings only
  --check            exit with 1 if a target is missed, or a read lacks a write that it must see`

const { values: flags } = readFlags(usage, {
  options: { checkout: { type: 'string' }, check: { type: 'boolean', default: false } },
})
const missed: string[] = []

function report(row: string, ratio: number, ratioMax: number, more: string): void {
  if (ratio > ratioMax) missed.push(row)
  console.log(`${row.padEnd(36)} ${ratio.toFixed(2)} × direct (at most ${ratioMax}), ${more}`)
}

async function medianMs(work: () => Promise<unknown>, times = 1): Promise<number> {
  const rounds: number[] = []
  await work()
  while (rounds.length < ROUNDS) {
    const startedMs = performance.now()
    for (let done = 0; done < times; done++) await work()
    rounds.push((performance.now() - startedMs) / times)
  }
  return median(rounds)
}

/** `written` returns the last count that a read must see. */
async function page(client: pg.Client, begins: boolean, written = (): number => 0): Promise<void> {
  if (begins) await client.query('BEGIN')
  for (let reads = 0; reads < READS; reads++) {
    const { rowCount } = await client.query('SELECT n FROM visits WHERE n >= $1', [written()])
    if (rowCount === 0) missed.push('a stale read')
  }
  if (begins) await client.query('COMMIT')
}

async function measure(servers: FarServers, layout: (typeof LAYOUTS)[number]): Promise<void> {
  const { name, pages, settings, ratioMax } = layout
  const { port } = await servers.startNode(settings, flags.checkout)
  const clientAt = (at: number): pg.Client =>
    new pg.Client(`postgres://mesh@127.0.0.1:${at}/postgres`)
  const [direct, reader] = [clientAt(servers.farPort), clientAt(port)]
  const writers = { none: null, here: clientAt(port), elsewhere: clientAt(servers.primary.port) }
  const clients = [direct, reader, writers.here, writers.elsewhere]
  for (const client of clients) await client.connect()
  for (const begins of [false, true]) {
    const directMs = await medianMs(() => page(direct, begins), pages)
    for (const [place, writer] of Object.entries(writers)) {
      const writes = { areOn: true, last: 0 }
      const writing = (async () => {
        for (; writer !== null && writes.areOn;) {
          const due = delay(WRITE_EVERY_MS)
          writes.last = (await writer.query<{ n: number }>(WRITE)).rows[0]?.n ?? 0
          await due
        }
      })()
      const written = (): number => (settings === '' || place === 'here' ? writes.last : 0)
      // Local pages are short, so it takes several to meet a write.
      const ms = await medianMs(() => page(reader, begins, written), settings === '' ? pages : 20)
      writes.areOn = false
      await writing
      const row = `${name}, ${begins ? 'BEGIN' : 'plain'}, writes: ${place}`
      report(row, ms / directMs, ratioMax, `${ms.toFixed(0)} ms`)
    }
  }
  const tripMs = await medianMs(() => direct.query(WRITE), pages)
  const writeMs = await medianMs(() => writers.here.query(WRITE), pages)
  report(`${name}, a write`, writeMs / tripMs, WRITE_TRIPS_MAX, `${writeMs.toFixed(1)} ms`)
  for (const client of clients) await client.end()
}

for (const layout of LAYOUTS) {
  if (flags.checkout !== undefined && layout.settings !== '') continue
  const servers = await FarServers.create(layout.roundTripMs, SCHEMA)
  await measure(servers, layout).finally(() => servers.remove())
}
console.log(`Missed: ${[...new Set(missed)].join('; ') || 'nothing'}`)
process.exitCode = flags.check && missed.length > 0 ? 1 : 0
