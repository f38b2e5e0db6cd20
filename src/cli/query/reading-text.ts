import type { LocalNode } from '../local-node.ts'
import { formatPercent, listed } from '../output/format.ts'

const tablesShown = 3

/** The tables whose files the local node is reading, with their progress; null for none. */
export async function readingText(node: LocalNode, database: string): Promise<string | null> {
  const reports = await node.ask('tables', { database })
  const reading = reports
    .filter(({ state }) => state === 'reading')
    // Not every reader knows how far it is.
    .map(({ name, progress }) =>
      progress === 0 ? name : `${name} (${formatPercent(progress * 100)})`,
    )
  return reading.length === 0 ? null : `reading ${listed(reading, tablesShown)}`
}
