/** READ ONLY transactions, which pause between statements so that faults strike within them. */
import { setTimeout as delay } from 'node:timers/promises'
import { type Work, work, type WorkDeps } from './work.ts'

const READ_ONLY = 'BEGIN READ ONLY'

async function readTotal({ session, tenant }: WorkDeps): Promise<void> {
  await session.read(`sum(total) FROM orders WHERE tenant = ${tenant} AND placed < now()`)
}

async function pause({ other, tenant, chance }: WorkDeps): Promise<void> {
  await delay(chance.between(50, 600))
  if (chance.oneIn(2))
    await other.ask(`UPDATE orders SET total = total + 1 WHERE tenant = ${tenant}`)
}

async function makeTable({ other, tenant, index }: WorkDeps): Promise<string> {
  const table = `tenant_${tenant}.summary_${index}`
  await other.ask(`CREATE TABLE ${table} AS SELECT total FROM orders WHERE tenant = ${tenant}`)
  return table
}

async function report(
  deps: WorkDeps,
  begin: string,
  middle?: () => Promise<unknown>,
): Promise<void> {
  await deps.session.ask(begin)
  await readTotal(deps)
  await pause(deps)
  await middle?.()
  await readTotal(deps)
  await deps.session.ask('COMMIT')
  // A node may keep a session at the primary after a move, which would hide later failures.
  if (deps.chance.oneIn(2)) deps.session.close()
}

export const REPORTS: readonly Work[] = [
  work('report: compares with now()', (deps) => report(deps, READ_ONLY)),
  work('report: REPEATABLE READ', (deps) =>
    report(deps, 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY'),
  ),
  work('report: SHOW', (deps) => {
    const name = deps.chance.pick(['TimeZone', 'transaction_read_only', 'in_hot_standby'])
    return report(deps, READ_ONLY, () => deps.session.ask(`SHOW ${name}`))
  }),
  work('report: now() twice', (deps) =>
    report(deps, READ_ONLY, async () => {
      const sql = 'SELECT now() FROM profile'
      const first = await deps.session.ask(sql, { mask: () => 'a time' })
      await pause(deps)
      await deps.session.ask(sql, {
        mask: (row) => (row === `DataRow ${first}` ? 'the same time' : `${row} after ${first}`),
      })
    }),
  ),
  work('report: table made before', async (deps) => {
    const table = await makeTable(deps)
    await report(deps, READ_ONLY, () => deps.session.read(`sum(total) FROM ${table}`))
  }),
  work('report: table made meanwhile', (deps) =>
    report(deps, READ_ONLY, async () =>
      deps.session.read(`sum(total) FROM ${await makeTable(deps)}`),
    ),
  ),
]
