/** `npm run bench -- NAME`. docs/PERFORMANCE.md has the main methods and results. */
import { FROM_SOURCES, type Run, runMenu, script } from '../menu.ts'

const built = (line: string): Run => script(`scripts/bench/${line}`)
const fromSources = (line: string): Run => script(`scripts/bench/${line}`, FROM_SOURCES)

process.exitCode = await runMenu('bench', {
  everyday: ['everyday statements, beside the last release', built('everyday/main.ts')],
  overload: ['what three servers carry, beside Pgpool-II', built('overload/main.ts')],
  distance: ['pages with a far primary, beside a direct connection', fromSources('distance.ts')],
  'postgres-server': ['the PostgreSQL port, beside PgBouncer', built('postgres-server.mjs')],
  postgres: ['the library on PostgreSQL, beside pg', built('postgres.mjs')],
  writes: ['commits on DuckDB, beside 0.3.0', built('writes/main.ts')],
  transactions: ['a transaction across databases', built('transactions.ts')],
  files: ['queries of a CSV file, beside DuckDB', built('files.mjs')],
  copy: ['loading rows, beside DuckDB', built('copy.mjs')],
  copies: ['following a database, beside TLS and rsync', built('copies/main.mjs')],

  hop: ['an empty forwarded query, beside HTTP, gRPC and Moleculer', fromSources('hop.mjs')],
  'real-query': ['what forwarding adds to a query with work to do', built('real-query.mjs')],
  bulk: ['large results, beside HTTP', fromSources('bulk.mjs')],
  encode: ['encoding a result', built('encode.ts')],
  'slow-link': ['compression between two sites', fromSources('slow-link.ts')],
  messages: ['messages between programs', built('messages.mjs')],
  coordination: ['the CPU time of voters', built('coordination.mjs')],

  decide: ['one routing decision', built('decide.mjs')],
  tail: ['tail latency by strategy, simulated', fromSources('routing/main.ts tail')],
  'fast-slow': ['fast and slow nodes, simulated', fromSources('routing/main.ts fast-slow')],
  'loss-case': ['where forwarding loses, simulated', fromSources('routing/main.ts loss-case')],
  herd: ['many nodes that shed load at once, simulated', fromSources('routing/main.ts herd')],
  price: ['routing by price, simulated', fromSources('routing/main.ts price')],
  foresight: ['routing by forecasts, simulated', fromSources('routing/foresight/main.ts')],
  processes: ['routing and admission with real processes', built('processes/main.mjs')],

  node: ['a whole node: memory, joining, noticing a crash', built('node.mjs')],
  churn: ['CPU time of a join, a leave and a crash, beside the last release', built('churn.ts')],
  archive: ['an archive of 1 GB, beside a plain download', built('archive.ts')],
  idle: ['an idle node', built('idle.mjs')],
  startup: ['the start of commands', built('startup.mjs')],
  load: ['reading the load of the host', built('load.mjs')],
  datagrams: ['sealing and opening datagrams', built('datagrams.mjs')],
  flood: ['a node under a flood of junk', built('flood.ts')],
  metrics: ['metrics with 100 peers', built('metrics.mjs')],
  tables: ['recording samples with 100 peers', built('tables.mjs')],
  forecast: ['quality and cost of forecasts', built('forecast/main.ts')],
  dashboard: ['the dashboard in Chromium', built('dashboard.ts')],
})
