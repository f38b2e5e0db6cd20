/** The figures and broken rules of a run. */

export interface Report {
  readonly figures: Readonly<Record<string, number | string>>
  readonly violations: readonly string[]
}

export function printReport(
  { figures, violations }: Report,
  { name, seed, folder, isJson }: { name: string; seed: number; folder: string; isJson: boolean },
): void {
  const lines = [
    `${name}:`,
    ...Object.entries(figures).map(([figure, value]) => `  ${figure}: ${value}`),
    ...violations.map((violation) => `VIOLATION: ${violation}`),
    violations.length === 0 ? 'No violation.' : `The files are in ${folder}.`,
  ]
  const json = JSON.stringify({ name, seed, figures, violations })
  process.stdout.write(`${isJson ? json : lines.join('\n')}\n`)
}
