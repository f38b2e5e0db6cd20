/**
 * A client program of the lab. It reads and writes at a fixed rate, whatever the answers take, and
 * reports each statement to its parent. Its argument is a `ClientSettings` as JSON.
 */
import { connect, MeshError, type QueryOptions } from 'reedbase-mesh'
import {
  type ClientSettings,
  type Failure,
  type Freshness,
  type FromClient,
  idAt,
  type ToClient,
} from './events.ts'

const timeoutMs = 15_000
const warmUpMs = 120_000
/** How far back in time a read looks for ids. */
const windowMs = 15_000
const freshnesses: readonly Freshness[] = ['default', 'bounded', 'session']

const settings = JSON.parse(process.argv[2] ?? '') as ClientSettings
const { name, database } = settings
const client = await connect({
  node: settings.nodes,
  keyringDir: settings.keyringDir,
  timeoutMs,
})
const running = new Set<Promise<void>>()
let lastId = 0
let reads = 0

function tell(message: FromClient): void {
  process.send?.(message)
}

interface Outcome {
  readonly text: string
  readonly ranOn: string | null
  readonly failure: Failure | null
}

async function ask(sql: string, options: Partial<QueryOptions>): Promise<Outcome> {
  let ranOn: string | null = null
  try {
    const result = await client.query(sql, { database, timeoutMs, ...options })
    ranOn = result.route?.executedBy.name ?? null
    let text = ''
    for await (const { ids } of result.rows()) text = String(ids ?? '')
    return { text, ranOn, failure: null }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    const { code, message, details } = error
    return { text: '', ranOn, failure: { code, message, isUnstarted: details['started'] === 'no' } }
  }
}

async function write(): Promise<void> {
  const startedMs = Date.now()
  const id = (lastId = Math.max(idAt(startedMs, settings.digit), lastId + idAt(1)))
  const { ranOn, failure } = await ask('INSERT INTO log VALUES ($1, $2)', {
    parameters: [id, name],
    session: name,
  })
  tell({ kind: 'write', client: name, id, startedMs, endedMs: Date.now(), failure, ranOn })
}

async function read(): Promise<void> {
  const freshness = freshnesses[reads++ % freshnesses.length] ?? 'default'
  const startedMs = Date.now()
  const aboveId = idAt(startedMs - windowMs)
  const { text, ranOn, failure } = await ask(
    "SELECT string_agg(id::text, ' ') AS ids FROM log WHERE id > $1",
    {
      parameters: [aboveId],
      ...(freshness === 'session' ? { session: name } : {}),
      ...(freshness === 'bounded' ? { route: { maxStalenessMs: settings.maxStalenessMs } } : {}),
    },
  )
  const ids = text === '' ? [] : text.split(' ').map(Number)
  const endedMs = Date.now()
  tell({
    kind: 'read',
    client: name,
    freshness,
    startedMs,
    endedMs,
    aboveId,
    ids,
    failure,
    ranOn,
  })
}

/** A node loads its parser at its first statement, which is not what the lab measures. */
async function warmUp(): Promise<void> {
  const deadlineMs = performance.now() + warmUpMs
  for (;;) {
    const outcomes = [
      await ask('DELETE FROM log WHERE false', { session: name }),
      ...(await Promise.all(freshnesses.map(() => ask('SELECT NULL AS ids FROM log LIMIT 1', {})))),
    ]
    const [failure] = outcomes.flatMap((outcome) => outcome.failure ?? [])
    if (failure === undefined) return
    if (performance.now() > deadlineMs) throw new Error(`${name} cannot begin: ${failure.message}`)
  }
}

function repeat(perSecond: number, run: () => Promise<void>): NodeJS.Timeout {
  return setInterval(() => {
    const one = run().finally(() => running.delete(one))
    running.add(one)
  }, 1000 / perSecond)
}

let timers: NodeJS.Timeout[] = []

async function stop(): Promise<void> {
  for (const timer of timers) clearInterval(timer)
  await Promise.all(running)
  tell({ kind: 'stopped' })
  process.disconnect()
  await client.close()
}

process.on('message', (message: ToClient) => {
  if (message === 'stop') void stop()
  else timers = [repeat(settings.readsPerSecond, read), repeat(settings.writesPerSecond, write)]
})
// Without its parent nobody needs the load.
process.on('disconnect', () => setTimeout(() => process.exit(0), 1000).unref())
await warmUp()
tell({ kind: 'ready' })
