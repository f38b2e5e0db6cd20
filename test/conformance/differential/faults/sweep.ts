/** The second form: a script runs once for each message boundary, with a fault at that boundary. */
import type { Cluster } from '../cluster.ts'
import { Connection, eventually } from '../connection.ts'
import type { Finding } from '../finding.ts'
import { shrink } from '../shrink.ts'
import { type Fault, FAULT_KINDS } from './proxy.ts'
import { describeScript, type Script, smallerScripts } from './scripts.ts'
import { judge } from './verdict.ts'

const PLANNED_ERROR = 'ErrorResponse 22012'
const OPEN_WRITES = `SELECT pid FROM pg_stat_activity
  WHERE datname = 'ledger' AND backend_xid IS NOT NULL`

interface Violation {
  readonly program: Script
  readonly kind: string
  readonly details: readonly string[]
}

export async function checkFaults(
  cluster: Cluster,
  script: Script,
  shrinks: boolean,
): Promise<Finding | null> {
  const first = await sweep(cluster, script)
  if (first === null) return null
  const { kind, details } = shrinks
    ? await shrink(first, smallerScripts, async (smaller: Script) => {
        const violation = await sweep(cluster, smaller)
        return violation?.kind === first.kind ? violation : null
      })
    : first
  return { kind, report: details.map((line) => `  ${line}`).join('\n') }
}

async function sweep(cluster: Cluster, script: Script): Promise<Violation | null> {
  await cluster.setOverload(true)
  const calm = await attempt(cluster, script, null)
  if (calm.violation !== null) return calm.violation
  const kind = script.faultKind
  if (kind === 'silence')
    return (await attempt(cluster, script, { kind, ...script.silenceAt })).violation
  for (const direction of ['to the server', 'from the server'] as const)
    for (let after = 0; ; after++) {
      const { violation, hasStruck } = await attempt(cluster, script, { kind, direction, after })
      if (violation !== null) return violation
      if (hasStruck) continue
      if (after === 0) throw new Error('the statements of the script did not pass the proxy')
      break
    }
  return null
}

async function attempt(
  cluster: Cluster,
  script: Script,
  fault: Fault | null,
): Promise<{ readonly violation: Violation | null; readonly hasStruck: boolean }> {
  const { ledger } = cluster.observers
  await ledger.rows('DELETE FROM entries')
  const connection = await Connection.open(cluster.nodePorts[script.entry], 'ledger')
  const texts = script.requests.flatMap(({ statements }) => statements.map(({ text }) => text))
  if (fault !== null) cluster.proxy.arm(fault, texts)
  const answers: string[][] = []
  if (script.isPipelined) connection.send(script.requests)
  for (const request of script.requests) {
    if (!script.isPipelined) connection.send([request])
    const answer = await connection.answer()
    answers.push(answer)
    // The node must give up on a silent server, but later requests may wait a minute for a primary.
    const isLoss = (line: string): boolean => line.startsWith('Error') && line !== PLANNED_ERROR
    if (answer.some(isLoss)) cluster.proxy.endSilence()
  }
  connection.close()
  const before = await cluster.proxy.disarm()
  const ended = await cluster.replaceEndedNodes()
  if (fault?.kind === 'silence') await cluster.untilWritable('ledger')
  const isSettled = await eventually(async () => (await ledger.rows(OPEN_WRITES)).length === 0)
  const rows = (await ledger.rows('SELECT n FROM entries ORDER BY n')).map(Number)

  const hasStruck = before !== null
  let kind = judge(script, answers, rows, !hasStruck || fault?.kind === 'stall')
  if (!isSettled) kind = 'a transaction stays open after its client has left'
  if (ended !== null) kind = 'a node ended'
  if (kind === null) return { violation: null, hasStruck }
  const details = [
    ...describeScript(script, answers),
    fault === null || before === null
      ? 'no fault'
      : `after ${fault.after} messages ${fault.direction}, before "${before}": ${FAULT_KINDS[fault.kind]}`,
    `rows kept: ${rows.join(', ') || 'none'}`,
    ...(connection.lastError === '' ? [] : [`last error: ${connection.lastError}`]),
    ...(ended === null ? [] : [ended]),
  ]
  return { violation: { program: script, kind, details }, hasStruck }
}
