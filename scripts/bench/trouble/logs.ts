/** Collects the lines that the nodes log during an event. */
import type { Site } from './site.ts'

export interface LogLine {
  readonly node: string
  /** From the start of the event. */
  readonly seconds: number
  readonly text: string
}

/** Returns the lines since the start of an event, node by node. */
export async function linesSince({ nodes }: Site, fromMs: number): Promise<LogLine[]> {
  const fromWallMs = Date.now() - (performance.now() - fromMs)
  const lines: LogLine[] = []
  for (const [name, { node }] of Object.entries(nodes)) {
    // The node may be in the middle of its last line.
    const whole = (await node.log()).split('\n').slice(0, -1)
    for (const line of whole.filter((text) => text.startsWith('{'))) {
      const { time, msg } = JSON.parse(line) as { time: string | number; msg: string }
      const seconds = (new Date(time).getTime() - fromWallMs) / 1000
      if (seconds >= 0) lines.push({ node: name, seconds, text: msg })
    }
  }
  return lines
}

/** Joins the lines of a node that differ only in numbers, so that no kind of line hides another. */
export function groupLines(lines: readonly LogLine[]): Array<LogLine & { count: number }> {
  const kinds = Map.groupBy(lines, ({ node, text }) => `${node} ${text.replace(/[\d.,]+/g, '')}`)
  return Array.from(kinds.values(), (same) => ({ ...(same[0] as LogLine), count: same.length }))
}
