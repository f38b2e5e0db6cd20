/** Cuts a program down to what it needs to break a promise. */
import type { Login, Program, Step } from './programs.ts'
import type { Promised } from './promises.ts'
import { run } from './run.ts'

/** Returns the transcript of the smallest program that was found. */
export async function shrink(program: Program, promise: Promised): Promise<string> {
  let best = program
  const keepIfBroken = async (changes: Partial<Program>) => {
    const smaller = { ...best, ...changes }
    const isBroken = (await run(smaller)).broken.has(promise)
    if (isBroken) best = smaller
    return isBroken
  }
  for (const size of [32, 16, 8, 4, 3, 2, 1, 2, 1])
    for (let end = best.steps.length; end > 0; end -= size)
      await keepIfBroken({
        steps: best.steps.filter((_, at) => at < end - size || at >= end),
      })
  if (best.isPrimaryFar) await keepIfBroken({ isPrimaryFar: false })
  for (const at of best.logins.keys())
    for (const plain of [{ isReadOnly: false }, { settings: {} }])
      await keepIfBroken({
        logins: best.logins.with(at, { ...(best.logins[at] as Login), ...plain }),
      })
  for (const at of best.steps.keys())
    for (const simplify of SIMPLIFICATIONS)
      await keepIfBroken({ steps: best.steps.with(at, simplify(best.steps[at] as Step)) })
  const { seed, layout, isPrimaryFar } = best
  const title = `SEED=${seed}, a node ${layout}${isPrimaryFar ? ', far from the primary' : ''}`
  return [title, ...(await run(best)).transcript].join('\n')
}

const SIMPLIFICATIONS: ReadonlyArray<(step: Step) => Step> = [
  (step) => (step.kind === 'batch' ? { ...step, protocol: 'simple' } : step),
  (step) => {
    if (step.kind !== 'batch') return step
    const statements = step.statements.map((one) => {
      if (one.kind === 'read') return { ...one, what: 'table' as const }
      return 'spelling' in one ? { ...one, spelling: 'reedbase.%' as const } : one
    })
    return { ...step, statements }
  },
]
