import type { Request, Statement } from './requests.ts'

/** Shrinking ends after this time with the smallest program so far, as hanging runs are slow. */
const SHRINK_MS = 45_000

/** Replaces a failure by the first smaller one that still fails, until there is none. */
export async function shrink<Program, Failure extends { readonly program: Program }>(
  failure: Failure,
  smaller: (program: Program) => readonly Program[],
  run: (program: Program) => Promise<Failure | null>,
): Promise<Failure> {
  const deadlineMs = performance.now() + SHRINK_MS
  let smallest = failure
  let candidates = smaller(smallest.program)
  // Goes on at the same index after a success: the candidates before it have just passed.
  for (let index = 0, passed = 0; passed < candidates.length;) {
    const candidate = candidates[index % candidates.length]
    if (candidate === undefined || performance.now() > deadlineMs) break
    const found = await run(candidate)
    if (found === null) {
      index = (index + 1) % candidates.length
      passed++
    } else {
      smallest = found
      candidates = smaller(found.program)
      passed = 0
    }
  }
  return smallest
}

/** The list without one run of `length` items, for each such run. */
export function without<T>(items: readonly T[], length = 1): T[][] {
  if (items.length <= length) return []
  return Array.from({ length: Math.ceil(items.length / length) }, (_, index) =>
    items.toSpliced(index * length, length),
  )
}

/** The list with one item replaced by a simpler one, for each item and each simpler one. */
export function withSimpler<T>(items: readonly T[], simpler: (item: T) => readonly T[]): T[][] {
  return items.flatMap((item, index) => simpler(item).map((other) => items.with(index, other)))
}

/** The request in the simple protocol, if that can say the same. */
export function asSimple<S extends Statement>(request: Request<S>): Request<S>[] {
  const isPlain = request.statements.every(({ messages }) => messages === undefined)
  return request.protocol === 'extended' && isPlain ? [{ ...request, protocol: 'simple' }] : []
}
