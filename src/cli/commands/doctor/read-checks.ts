/** Checks the way that the reads of a running node's clients take. */
import type { NodesView } from '../../../databases/views.ts'
import { formatPercent } from '../../output/format.ts'
import { type Finding, warn } from './finding.ts'

/** Fewer reads in five minutes cost too little to matter. */
const READS_MIN = 1_000
const RATIO_MIN = 0.25

export function tunnelFindings(
  views: ReadonlyArray<Pick<NodesView, 'database' | 'reads'>>,
): Finding[] {
  return views.flatMap(({ database, reads }) => {
    const { total = 0, shortThroughPeers: short = 0 } = reads ?? {}
    if (short < READS_MIN || short < RATIO_MIN * total) return []
    return warn(
      'databases',
      `${formatPercent((100 * short) / total)} of the reads of ${database} are short and pass through another node, which about doubles their cost at the server's host`,
      `Connect the application to a node on its own host that lists the servers: rdb start --seed … --db '${database}=postgres://USER@HOST1,HOST2/${database}?servers=all'`,
    )
  })
}
