/** No reset undoes `setseed()`, so the next caller's `random()` gets a seed of its own. */
export function newSeed(): string {
  return String(Math.random() < 0.5 ? Math.random() : -Math.random())
}
