/** Shows on stderr how a node fetches a database: a terminal gets one line that is redrawn. */
import { MeshError } from '../../../base/errors.ts'
import { progressText } from '../../../databases/replication/progress-text.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'

const FIRST_AFTER_MS = 500
const LINE_INTERVAL_MS = 5_000
const CLEAR_LINE = '\r\u001b[K'

/**
 * Returns true once the copy is served, and false if that takes longer than `withinMs`.
 * @throws MeshError with the reason why the node cannot follow
 */
export async function showFetching(
  node: LocalNode,
  name: string,
  context: Pick<CliContext, 'stderr' | 'nowMs'>,
  { withinMs = Infinity, isQuiet = false } = {},
): Promise<boolean> {
  const { stderr } = context
  const startedMs = context.nowMs()
  let nextMs = FIRST_AFTER_MS
  try {
    for await (const progress of node.stream('database-fetching', { name })) {
      if (progress.kind === 'served') return true
      const elapsedMs = context.nowMs() - startedMs
      if (elapsedMs > withinMs) return false
      if (isQuiet || elapsedMs < nextMs) continue
      const text = progress.totalBytes === 0 ? 'waiting for its source' : progressText(progress)
      const line = `Fetching ${name}: ${text}`
      if (stderr.isTerminal)
        await stderr.write(
          Buffer.from(CLEAR_LINE + line.slice(0, Math.max(40, stderr.columns() - 1))),
        )
      else {
        nextMs = elapsedMs + LINE_INTERVAL_MS
        await stderr.write(`${line}\n`)
      }
    }
    throw new MeshError('ERR_NO_NODE', `the node stopped while it fetched ${name}`)
  } finally {
    if (stderr.isTerminal) await stderr.write(Buffer.from(CLEAR_LINE))
  }
}
