/** Checks an invariant of a machine. A broken one is a programmer's mistake, never a peer's. */
export function assert(holds: boolean, invariant: string): asserts holds {
  if (!holds) throw new Error(`broken invariant: ${invariant}`)
}
