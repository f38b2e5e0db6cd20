/** The first form: a program gets the same answers through the nodes as directly. */
import type { Cluster } from '../cluster.ts'
import type { Finding } from '../finding.ts'
import { shrink } from '../shrink.ts'
import { ADVISORY_LOCKS, Clients } from './clients.ts'
import { READ_SHOP, RESET_SHOP } from './features.ts'
import { describeProgram, type Program, smallerPrograms, type Step } from './programs.ts'

interface Difference {
  /** The program up to the step that differs. */
  readonly program: Program
  readonly kind: string
  readonly details: readonly string[]
}

export async function checkAnswers(
  cluster: Cluster,
  program: Program,
  shrinks: boolean,
): Promise<Finding | null> {
  const first = await compare(cluster, program)
  if (first === null) return null
  const smallest = shrinks
    ? await shrink(first, smallerPrograms, (smaller: Program) => compare(cluster, smaller))
    : first
  const lines = [...describeProgram(smallest.program), ...smallest.details]
  return { kind: smallest.kind, report: lines.map((line) => `  ${line}`).join('\n') }
}

async function compare(cluster: Cluster, program: Program): Promise<Difference | null> {
  await reset(cluster)
  const direct = new Clients(cluster, 'direct', program)
  const relayed = new Clients(cluster, 'shop', program)
  const difference = await findDifference(cluster, program, direct, relayed).finally(() => {
    direct.drop()
    relayed.drop()
  })
  await cluster.setReplay(true)
  const ended = await cluster.replaceEndedNodes()
  if (ended === null) return difference
  return { program: difference?.program ?? program, kind: 'a node ended', details: [ended] }
}

async function findDifference(
  { observers }: Cluster,
  program: Program,
  direct: Clients,
  relayed: Clients,
): Promise<Difference | null> {
  const ending = [1, 2, 3, 4].map((client): Step => ({
    kind: 'reconnect',
    client,
    isAbrupt: false,
  }))
  const steps = [...program.steps, ...ending]
  // The direct run comes first and whole, so that it gives the replica no time to catch up.
  const answers: string[][] = []
  for (const step of steps) answers.push(await direct.perform(step, []))
  for (const [index, step] of steps.entries()) {
    const expected = answers[index] ?? []
    const difference = differ(expected, await relayed.perform(step, expected))
    if (difference === null) continue
    const done = program.steps.slice(0, index + 1)
    const details = [...difference.details]
    if (index >= done.length && 'client' in step) details.unshift(`client ${step.client} leaves`)
    if (relayed.lastError !== '') details.push(`last error:    ${relayed.lastError}`)
    return { program: { ...program, steps: done }, kind: difference.kind, details }
  }
  const tables = differ(
    await observers.direct.rows(READ_SHOP),
    await observers.shop.rows(READ_SHOP),
  )
  return tables === null ? null : { ...tables, program, kind: 'the tables differ at the end' }
}

export function differ(
  expected: readonly string[],
  actual: readonly string[],
): Omit<Difference, 'program'> | null {
  const at = (expected.length > actual.length ? expected : actual).findIndex(
    (_, index) => expected[index] !== actual[index],
  )
  if (at < 0) return null
  const head = (line = 'nothing'): string =>
    line.replace(/^(DataRow|RowDescription|CommandComplete|Notification|ParameterStatus).*/s, '$1')
  return {
    kind: `${head(actual[at])} instead of ${head(expected[at])}`,
    details: [`directly:      ${expected.join(', ')}`, `through nodes: ${actual.join(', ')}`],
  }
}

/** Gives both databases their first rows again, and waits until the replica has them. */
async function reset(cluster: Cluster): Promise<void> {
  const { direct, shop, replica } = cluster.observers
  // A run that failed may have left a statement asleep, or a lock.
  const endLeftovers = `SELECT pg_terminate_backend(pid, 5000) FROM (
    SELECT pid FROM ${ADVISORY_LOCKS}
    UNION SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep') leftovers`
  for (const observer of [replica, direct, shop]) await observer.rows(endLeftovers)
  for (const observer of [direct, shop]) await observer.rows(RESET_SHOP)
  await cluster.setOverload(true)
  await cluster.untilReplayed()
}
