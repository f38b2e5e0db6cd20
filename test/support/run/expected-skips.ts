/** The only tests that CI may skip, each with its reason. */
const EXPECTED: ReadonlyArray<readonly [name: RegExp, reason: string]> = [
  [/\/citus\.long\.test\.ts/, 'needs Citus, which Debian and conda-forge lack'],
  [/runs login triggers/, 'needs PostgreSQL 17; the step newest-postgres runs it'],
  [/\/(transcripts|linearizability)\.long\./, "needs other projects' data: see docs/DECISIONS.md"],
  [/\/datagrams\.test\.ts .* listens on IPv6/, 'needs IPv6 on loopback'],
]

/** @param name the file and the full name of a test */
export function expectedSkip(name: string): string | undefined {
  // The steps with the newest and the oldest PostgreSQL name their server, and may skip nothing.
  if (process.env['PG_BIN'] !== undefined) return undefined
  return EXPECTED.find(([pattern]) => pattern.test(name))?.[1]
}
