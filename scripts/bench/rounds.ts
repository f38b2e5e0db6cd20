/** Measures in alternating rounds, so that a change of the machine's speed hits all alike. */
import { medianOf } from '../sim/statistics.ts'
import { isLoss, judge, showFigure, type Verdict } from './verdict.ts'

export type Measure = () => Promise<number>

/** The two builds, and any peers under their own names. */
export type Measures = Readonly<Record<'release' | 'current', Measure> & Record<string, Measure>>

/** More is better for a rate, and less for any other unit. */
export type Unit = '/s' | 'MB/s' | 'ms' | 'MB'

/** Warms up, and judges the rounds. After a seeming loss it adds more, and all of them count. */
export async function judgeRounds<Name extends string, Figure>(
  measures: Readonly<Record<Name, () => Promise<Figure>>>,
  rounds: number,
  judgeAll: (taken: ReadonlyArray<Record<Name, Figure>>) => Verdict[],
): Promise<Verdict[]> {
  const order = Object.keys(measures) as Name[]
  const runRound = async (): Promise<Record<Name, Figure>> => {
    const figures = {} as Record<Name, Figure>
    for (const name of order.reverse()) figures[name] = await measures[name]()
    return figures
  }
  await runRound()
  const taken: Array<Record<Name, Figure>> = []
  while (taken.length < rounds) taken.push(await runRound())
  if (judgeAll(taken).some((verdict) => verdict.isLoss))
    while (taken.length < 3 * rounds - 2) taken.push(await runRound())
  return judgeAll(taken)
}

/** The rate that this build should reach, as a multiple of a peer's. */
export interface Target {
  readonly peer: string
  readonly ratio: number
}

/** Judges the median, over the rounds, of this build's speed divided by the release's. */
export function compare(
  measures: Measures,
  unit: Unit,
  rounds: number,
  target?: Target,
): Promise<Verdict[]> {
  return judgeRounds<string, number>(measures, rounds, (taken) => {
    const speed = medianOf(
      taken.map(({ release = NaN, current = NaN }) =>
        unit.endsWith('/s') ? current / release : release / current,
      ),
    )
    const medians = Object.keys(measures).map(
      (name) => `${name} ${showFigure(medianOf(taken.map((round) => round[name] ?? NaN)))} ${unit}`,
    )
    const text = `${medians.join(', ')}, speed ${speed.toFixed(2)}`
    const verdict = { text, isLoss: isLoss(speed, { better: 'higher', baseline: 1 }) }
    if (target === undefined) return [verdict]
    const ratios = taken.map((round) => (round['current'] ?? NaN) / (round[target.peer] ?? NaN))
    const bounds = { better: 'higher', target: target.ratio } as const
    return [verdict, judge(`to ${target.peer}`, medianOf(ratios), bounds)]
  })
}

/** Returns the median time of some runs of the work. */
export async function timeMs(work: () => Promise<unknown>, runs = 1): Promise<number> {
  const taken: number[] = []
  while (taken.length < runs) {
    const startedMs = performance.now()
    await work()
    taken.push(performance.now() - startedMs)
  }
  return medianOf(taken)
}
