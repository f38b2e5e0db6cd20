/** Uses every function, class and option of the library that the programs of docs/examples leave out, as a program written against 0.9.0 does. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  connect,
  createNode,
  createRowsResult,
  createScoringStrategy,
  ERRORS,
  MeshError,
  typed,
  type EngineRequest,
  type EngineResult,
  type EngineTransaction,
  type EventView,
  type Log,
  type NodeAdditions,
  type QueryEngine,
  type QueryOptions,
  type RoutingStrategy,
  type RowsValue,
  type TypedValue,
} from 'reedbase-mesh'

/** A list of words that takes transactions. */
class WordsEngine implements QueryEngine {
  readonly database = 'words'
  readonly kind = 'words'
  readonly role = 'primary'
  words: readonly string[] = ['one']

  isReady(): boolean {
    return true
  }
  lagMs(): number {
    return 0
  }
  classify(sql: string): Promise<'read' | 'write'> {
    return Promise.resolve(sql === 'ADD ?' ? 'write' : 'read')
  }
  tablesOf(): readonly string[] {
    return ['words']
  }
  execute(request: EngineRequest): Promise<EngineResult> {
    this.words = this.#after(this.words, request)
    return Promise.resolve(this.#result(this.words))
  }
  begin(): Promise<EngineTransaction> {
    let pending = this.words
    return Promise.resolve({
      execute: (request) => {
        pending = this.#after(pending, request)
        return Promise.resolve(this.#result(pending))
      },
      commit: () => {
        this.words = pending
        return Promise.resolve()
      },
      rollback: () => Promise.resolve(),
    })
  }
  close(): Promise<void> {
    return Promise.resolve()
  }

  #after(words: readonly string[], { sql, parameters: [word] }: EngineRequest): readonly string[] {
    return sql === 'ADD ?' && typeof word === 'string' ? [...words, word] : words
  }
  #result(words: readonly string[]): EngineResult {
    const rows = words.map((word, index): RowsValue[] => [
      word,
      index,
      index / 2,
      index === 0,
      new Date(0),
      new Uint8Array([index]),
    ])
    return createRowsResult(
      [
        { name: 'word', type: 'text' },
        { name: 'place', type: 'bigint' },
        { name: 'half', type: 'double' },
        { name: 'first', type: 'boolean' },
        { name: 'since', type: 'timestamp' },
        { name: 'bytes', type: 'blob' },
      ],
      rows,
    )
  }
}

const lines: string[] = []
const log: Log = {
  debug: () => {},
  info: (_fields, message) => {
    lines.push(message)
  },
  warn: () => {},
  error: () => {},
  child: () => log,
}
/** Prefers the last name; written without createScoringStrategy. */
const lastName: RoutingStrategy = {
  name: 'last-name',
  isStateless: true,
  score: (candidates) => candidates.map(({ name }) => 1000 - name.charCodeAt(0)),
  rank: (candidates, { places }) => ({
    order: candidates
      .map((_, index) => index)
      .toSorted((a, b) => (candidates[b]?.name ?? '').localeCompare(candidates[a]?.name ?? ''))
      .slice(0, places),
  }),
}
const additions: NodeAdditions = {
  log,
  engines: {
    words: ({ database, settings, log: own }) => {
      own.info({ database, settings }, 'opened')
      return Promise.resolve(new WordsEngine())
    },
  },
  strategies: {
    'last-name': () => lastName,
    flat: () =>
      createScoringStrategy(
        'flat',
        (peer, { inFlight, site }) => inFlight + (peer.site.datacenter === site.datacenter ? 0 : 1),
      ),
  },
}

const folder = await mkdtemp(join(tmpdir(), 'whole-library-'))
await mkdir(join(folder, 'sales'))
await writeFile(join(folder, 'sales/orders.csv'), 'region,amount\nnorth,120\nsouth,80\n')
const dataDir = join(folder, 'node')
const node = await createNode(
  {
    name: 'shop',
    dataDir,
    listen: '127.0.0.1:0',
    cluster: 'shop',
    datacenter: 'oslo',
    rack: 'r1',
    strategy: 'last-name',
    pingInterval: '10s',
    http: { listen: '127.0.0.1:0' },
    databases: {
      sales: {
        path: join(folder, 'sales'),
        role: 'replica',
        threads: 1,
        memory: '256MB',
        strategy: 'flat',
        cpuThreshold: 95,
      },
      words: { engine: 'words', settings: { language: 'en' }, memoryThreshold: 99 },
    },
  },
  additions,
)
console.log('log:', lines.includes('opened'))

const events = node.members.events(AbortSignal.timeout(40_000))
const firstEvent: Promise<IteratorResult<EventView>> = events.next()
const other = await createNode({
  name: 'other',
  dataDir: join(folder, 'other'),
  listen: '127.0.0.1:0',
  cluster: 'shop',
  seeds: [...node.tcpMultiaddrs],
})
const { value: event } = (await firstEvent) as { readonly value: EventView }
console.log('event:', event.type, typeof event.atWallMs, typeof event.reason)
await events.return?.()
await other.stop('it was needed for its event')
await other.done

const client = await connect({ dataDir, timeoutMs: 10_000 })
const options: QueryOptions = {
  database: 'sales',
  parameters: [typed('DECIMAL(9,2)', '100.00')],
  priority: 'high',
  session: 's1',
  timeoutMs: 20_000,
  explain: true,
  signal: AbortSignal.timeout(30_000),
  route: { localOnly: true, zone: 'oslo/r1', strategy: 'nearest' },
}
const result = await client.query('SELECT region, amount FROM orders WHERE amount > ?', options)
console.log('columns:', result.columns.map(({ name, type }) => `${name} ${type}`).join(', '))
for await (const batch of result)
  console.log('batch:', batch.rowCount, batch.value(0, 0), batch.value(0, 1))
const { rows, engineMs, load } = result.trailer() ?? {}
console.log('trailer:', rows, typeof engineMs, typeof load?.cpuPercent)
const {
  decision,
  executedBy,
  latencyMs,
  reason,
  strategy,
  failedAttempts,
  candidates,
  decisionUs,
} = result.route ?? {}
console.log(
  'route:',
  decision?.startsWith('local'),
  executedBy?.name,
  latencyMs,
  typeof reason,
  strategy,
  failedAttempts,
  candidates?.length,
  typeof decisionUs,
)
let arrowBytes = 0
for await (const bytes of (
  await client.query('SELECT * FROM orders', { database: 'sales', route: 'local-only' })
).arrowStream())
  arrowBytes += bytes.length
console.log('arrow:', arrowBytes > 0)

const kept = await client.transaction(
  'words',
  async (transaction) => {
    for await (const _ of await transaction.query('ADD ?', {
      parameters: ['two'],
      timeoutMs: 5_000,
    }))
      continue
    const seen: string[] = []
    for await (const row of (await transaction.query('ALL')).rows())
      seen.push(
        `${String(row.word)} ${String(row.place)} ${String(row.half)} ${String(row.first)} ${String(row.since)}`,
      )
    return { seen, where: transaction.route?.executedBy.name }
  },
  { timeoutMs: 20_000, priority: 'normal', session: 's2' },
)
console.log('transaction:', kept.where, kept.seen.at(-1))
await node
  .transaction('words', async (transaction) => {
    for await (const _ of await transaction.query('ADD ?', { parameters: ['three'] })) continue
    throw new Error('rolled back')
  })
  .catch((error: Error) => {
    console.log('transaction:', error.message)
  })
for await (const { word } of (await node.query('ALL', { database: 'words' })).rows())
  console.log('word:', word)

const explained = await node.explain('SELECT * FROM orders', { database: 'sales', priority: 'low' })
console.log(
  'explained:',
  explained.decision.startsWith('local'),
  explained.target?.name,
  explained.strategy,
  explained.candidates[0]?.verdict,
)
const [self] = node.members.list()
console.log(
  'member:',
  self?.name,
  self?.state,
  self?.local,
  self?.record.peerId === node.peerId,
  self?.record.databases.map(({ name, role, engine }) => `${name} ${role} ${engine}`).join(', '),
)
const status = node.status()
console.log(
  'status:',
  status.name,
  status.state,
  status.databases.length,
  status.http === node.http,
)

const sold = node.metrics.counter({
  name: 'shop_sold_total',
  help: 'Sold articles.',
  labelNames: ['kind'],
})
sold.increase(2, { kind: 'book' })
node.metrics.gauge({ name: 'shop_stock', help: 'Articles in stock.' }).set(7)
node.metrics
  .histogram({ name: 'shop_sale_seconds', help: 'Time of a sale.', buckets: [0.1, 1] })
  .observe(0.5)
const metrics = await (await fetch(new URL('/metrics', node.http ?? ''))).text()
console.log(
  'metrics:',
  metrics
    .split('\n')
    .filter((line) => /^shop_(sold|stock|sale_seconds_count)/.test(line))
    .join('; '),
)

const unknown = await client
  .query('SELECT 1', { database: 'nothing' })
  .catch((error: unknown) => error)
if (unknown instanceof MeshError)
  console.log(
    'error:',
    unknown.name,
    unknown.code,
    unknown.exitCode,
    unknown.nextStep !== '',
    ERRORS[unknown.code].retry,
  )
const own = new MeshError('ERR_SQL', 'no such word', {
  nextStep: 'Add it.',
  details: { word: 'four' },
  cause: unknown,
})
console.log('error:', own.message, own.nextStep, own.details, own.cause === unknown)
const day: TypedValue = typed('DATE', '2026-12-18')
console.log('typed:', day.type, day.value)

await client.close()
await node.stop('the program is over')
await node.done
await rm(folder, { recursive: true })

// Prints:
// log: true
// event: member-joined number string
// columns: region VARCHAR, amount BIGINT
// batch: 1 north 120n
// trailer: 1 number number
// route: true shop null string nearest [] 0 number
// arrow: true
// transaction: shop two 1 0.5 false 1970-01-01T00:00:00Z
// transaction: rolled back
// word: one
// word: two
// explained: true shop flat chosen
// member: shop alive true true words primary words, sales replica duckdb
// status: shop alive 2 true
// metrics: shop_sold_total{kind="book"} 2; shop_stock 7; shop_sale_seconds_count 1
// error: MeshError ERR_DATABASE_UNKNOWN 2 true safe
// error: no such word Add it. { word: 'four' } true
// typed: DATE 2026-12-18
