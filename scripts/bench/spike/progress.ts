/** Prints the progress of a bench to stderr, with the seconds since its start. */

const startedMs = performance.now()

export function tell(text: string): void {
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0)
  process.stderr.write(`${seconds.padStart(4)} s  ${text}\n`)
}
