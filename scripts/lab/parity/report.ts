/** Prints a judged day, with one example for each kind of work and problem. */
import {
  answersOf,
  type Evidence,
  type Finding,
  type Judgement,
  type Run,
  type Share,
} from './judge.ts'

const seconds = (ms: number): string => (ms / 1000).toFixed(1)
const percent = ({ moved, of }: Share): string =>
  `${Math.floor((100 * moved) / Math.max(of, 1))} % of ${of}`

export function drawDay(seed: number, evidence: Evidence, judgement: Judgement): string {
  const { statements, shortReads, readsByWork, windows, findings, violations } = judgement
  const lowest = [...windows].sort(([, a], [, b]) => a.moved / a.of - b.moved / b.of).slice(0, 3)
  return [
    `\nSeed ${seed}: ${statements} statements, ${evidence.conflicts} recovery conflicts`,
    ...evidence.faults.map(
      ({ kind, replica, fromMs, toMs }) =>
        `  ${seconds(fromMs)} to ${seconds(toMs)} s, replica ${replica + 1}: ${kind}`,
    ),
    `Moved while a replica was well: ${percent(shortReads)} short reads`,
    `  ${[...readsByWork].map(([work, share]) => `${work} ${percent(share)}`).join(', ')}`,
    `Lowest windows: ${lowest.map(([name, share]) => `${name}: ${percent(share)}`).join('; ')}`,
    `Moved in each second, in %: ${drawMoves(evidence.relayed)}`,
    ...groupBy(findings, titleOf).flatMap(([title, group]) => drawGroup(title, group)),
    '',
    ...violations.map((violation) => `VIOLATION: seed ${seed}: ${violation}`),
  ].join('\n')
}

function drawMoves(run: Run): string {
  const shares: Array<Share | undefined> = []
  for (const { isShortRead, fromMs, hasMoved } of answersOf(run)) {
    if (!isShortRead) continue
    const share = (shares[Math.floor(fromMs / 1000)] ??= { moved: 0, of: 0 })
    share.of++
    if (hasMoved === true) share.moved++
  }
  return Array.from(shares, (one) => (one ? Math.floor((100 * one.moved) / one.of) : '-')).join(' ')
}

function titleOf({ kind, problem }: Finding): string {
  return `${kind}: ${problem.replaceAll(/127\.0\.0\.1:\d+/g, 'SERVER')}`
}

function drawGroup(title: string, group: readonly Finding[]): string[] {
  const faults = groupBy(group, ({ fault }) => fault).map(
    ([fault, { length }]) => `${fault} (${length})`,
  )
  const lines = [`during: ${faults.join(', ')}`, ...(group[0]?.example ?? [])]
  return [`\n${group.length} x ${title}`, ...lines.map((line) => `    ${line}`)]
}

function groupBy(
  findings: readonly Finding[],
  keyOf: (finding: Finding) => string,
): Array<[string, Finding[]]> {
  const keys = [...new Set(findings.map(keyOf))].sort()
  return keys.map((key) => [key, findings.filter((finding) => keyOf(finding) === key)])
}
