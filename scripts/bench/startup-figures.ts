// What bench startup makes of its timings: the quietest round of each command, and whether it keeps
// to their targets, relative to a bare Node.

/** Beyond a bare node; and a query: so many times a bare node, and so much more. */
export const targetHelpBeyondMs = 150
export const targetQueryTimes = 1.5
export const targetQueryBeyondMs = 250

/** The three commands of a new user: start a node, join a second, and query that one. */
export const firstAnswer = 'first answer'
const targetFirstAnswerMs = 5_000

export function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((left, right) => left - right)
  const middle = Math.floor(sorted.length / 2)
  const [below = 0, above = 0] = [sorted[middle - 1], sorted[middle]]
  return sorted.length % 2 === 1 ? above : (below + above) / 2
}

export interface StartupRow {
  readonly name: string
  readonly mediansMs: readonly number[]
  readonly quietestMs: number
  /** Null: the figure has no target. */
  readonly targetMs: number | null
  readonly isMet: boolean
}

/**
 * `rounds`: of each round, by command, the times of its runs in ms; the first command is the bare
 * node. What else runs on the machine only ever adds time, so the round with the lowest median is
 * the nearest to what a command takes.
 */
export function judge(
  rounds: ReadonlyArray<Readonly<Record<string, readonly number[]>>>,
): StartupRow[] {
  const names = Object.keys(rounds[0] ?? {})
  const rows = names.map((name) => {
    const mediansMs = rounds.map((round) => median(round[name] ?? []))
    return { name, mediansMs, quietestMs: Math.min(...mediansMs) }
  })
  const bareMs = rows[0]?.quietestMs ?? 0
  return rows.map((row) => {
    const targetMs = targetOf(row.name, bareMs)
    return { ...row, targetMs, isMet: targetMs === null || row.quietestMs <= targetMs }
  })
}

function targetOf(name: string, bareMs: number): number | null {
  if (name === firstAnswer) return targetFirstAnswerMs
  if (name === 'rdb --help') return bareMs + targetHelpBeyondMs
  return name === 'rdb db:query' ? targetQueryTimes * bareMs + targetQueryBeyondMs : null
}
