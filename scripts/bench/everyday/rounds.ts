/** Compares two builds in interleaved rounds, so that a change of the machine's speed hits both. */
import { medianOf } from '../../sim/statistics.ts'

/** A row fails if the same work takes more than this multiple of the release's time. */
const TIME_RATIO_MAX = 1.2

type Measure = () => Promise<number>

export interface Comparison {
  readonly release: number
  readonly current: number
  readonly bouncer: number | null
  /** The median, over the rounds, of this build's speed divided by the release's. */
  readonly speed: number
  readonly isSlower: boolean
}

export async function compare(
  measures: { readonly release: Measure; readonly current: Measure; readonly bouncer?: Measure },
  { unit, rounds }: { readonly unit: '/s' | 'ms'; readonly rounds: number },
): Promise<Comparison> {
  const order = Object.entries(measures)
  const runRound = async (): Promise<Record<string, number>> => {
    const figures: Record<string, number> = {}
    for (const [name, measure] of order.reverse()) figures[name] = await measure()
    return figures
  }
  const taken: Array<Record<string, number>> = []
  const median = (name: string): number => medianOf(taken.map((round) => round[name] ?? NaN))
  const addRounds = async (count: number): Promise<Comparison> => {
    for (let round = 0; round < count; round++) taken.push(await runRound())
    const speed = medianOf(
      taken.map(({ release = NaN, current = NaN }) =>
        unit === 'ms' ? release / current : current / release,
      ),
    )
    const bouncer = measures.bouncer === undefined ? null : median('bouncer')
    const isSlower = !(speed * TIME_RATIO_MAX >= 1)
    return { release: median('release'), current: median('current'), bouncer, speed, isSlower }
  }
  // The first round only warms up.
  await runRound()
  const first = await addRounds(rounds)
  // A row that seems slower gets more rounds, and all of them count.
  return first.isSlower ? await addRounds(rounds - 1) : first
}
