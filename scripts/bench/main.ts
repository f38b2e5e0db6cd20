/** `npm run bench -- NAME`. docs/PERFORMANCE.md has the main methods and results. */
import { FROM_SOURCES, type Run, runMenu, script } from '../menu.ts'

const built = (line: string): Run => script(`scripts/bench/${line}`)
const fromSources = (line: string): Run => script(`scripts/bench/${line}`, FROM_SOURCES)

process.exitCode = await runMenu('bench', {
  everyday: ['everyday statements, beside the last release', built('everyday/main.ts')],
  calls: ['the function calls of a read, beside recorded counts', built('calls/main.ts')],
  logins: ['new connections, beside the last release', built('logins.ts')],
  question: ['reads that see every commit, beside consistency=node', built('question.ts')],
  overload: ['what three servers carry, beside Pgpool-II', built('overload/main.ts')],
  spike: ['reads at an overloaded host, beside HAProxy', built('spike/main.ts')],
  trouble: ['reads while one copy is sick, beside HAProxy', built('trouble/main.ts')],
  distance: ['pages with a far primary, beside a direct connection', fromSources('distance.ts')],
  postgres: ['the library on PostgreSQL, beside pg', built('postgres.ts')],
  files: ['queries and loads of CSV files, beside DuckDB', built('files.ts')],
  copies: ['following a database, beside TLS and rsync', built('copies/main.ts')],
  archive: ['an archive of 1 GB, beside a plain download', built('archive.ts')],
  design: ['the targets of the mesh, beside Serf and etcd', fromSources('design/main.ts')],

  hop: ['an empty forwarded query, beside HTTP, gRPC and Moleculer', fromSources('hop.mjs')],
  bulk: ['large results, beside HTTP', fromSources('bulk.mjs')],
  codecs: ['the own protobuf and Arrow code, beside libraries', fromSources('codecs/main.ts')],

  layouts: [
    'the choice of a copy on generated layouts, simulated',
    fromSources('routing/layouts/main.ts'),
  ],
  tail: ['tail latency beside plain balancers, simulated', fromSources('routing/main.ts')],
  foresight: [
    'routing with and without forecasts, simulated',
    fromSources('routing/foresight/main.ts'),
  ],
  forecast: ['the error of forecasts, beside naive ones', built('forecast/main.ts')],
})
