/** docs/METRICS.md: every metric of a node. */
import type { MetricDefinition } from '../../../src/base/metrics/definition.ts'
import { LABELLED_DATABASES_MAX } from '../../../src/databases/database-labels.ts'
import { LABELLED_PEERS_MAX } from '../../../src/mesh/membership/peer-labels.ts'
import { METRIC_GROUPS } from '../../../src/node/metrics.ts'
import { code, notice, table } from './markdown.ts'

type Listed = MetricDefinition & { readonly type: string; readonly buckets?: readonly number[] }

export function metricsPage(): string {
  return `${notice}
# Metrics

\`GET /metrics\` on a node's HTTP server returns these metrics in the Prometheus text format. \`metrics/p2p.csv\` in the data folder and the table
\`metrics\` of the database \`reedbase\` hold the same values, without histogram buckets.

- **Units**: names end in their base unit: seconds, bytes, or a ratio from 0 to 1. Counters end in \`_total\` and start at 0 with the node.
- **Unknown values** have no series, rather than 0: a peer that has not answered yet has no latency.
- **Labels are bounded**: \`peer\` is the name of a member, for the first ${LABELLED_PEERS_MAX} that this node knows; \`reedbase_peers_unlabelled\` counts the others. The series
  of a departed member are removed. \`database\` is one of the first ${LABELLED_DATABASES_MAX} that were queried here, then \`other\`.
- **Queries on \`reedbase\`**, the mesh's own database, are left out of the metrics by database.
- **Each node reports for itself.** Add up the nodes for the whole mesh. Both the node that forwarded a query and the node that ran it count it.

The same page has the metrics of libp2p (\`libp2p_…\`), of the process (\`nodejs_…\`, \`process_…\`; shared by all nodes in one process) and those
that your program registers ([library.md](guides/library.md)).

${Object.entries(METRIC_GROUPS)
  .map(
    ([title, metrics]) =>
      `## ${title}\n\n${table(
        ['Metric', 'Type', 'Labels', 'Unit', 'Meaning'],
        metrics.map((metric) => [
          code(metric.name),
          metric.type,
          metric.labels.length === 0 ? '–' : metric.labels.map(code).join(', '),
          metric.unit,
          meaning(metric),
        ]),
      )}`,
  )
  .join('\n\n')}
`
}

function meaning({ help, buckets = [] }: Listed): string {
  return buckets.length === 0 ? help : `${help} Buckets up to ${buckets.join(', ')}.`
}
