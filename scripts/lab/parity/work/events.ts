/** Ordinary events of a week, after which reads must go on at the replicas. */
import { SERVER } from '../session.ts'
import { work } from './work.ts'

const VISITS_PER_MIGRATION = 40
const STEPS_PER_JOB = 80
/** With over 64 subtransactions, a replica that restarts would wait for the job's end. */
const STEPS_PER_SAVEPOINT = 4
const LARGE_TENANT_ROWS = 1500

export const MIGRATED = work('migrated: prepared read', async ({ session, other, index }) => {
  const [rest, prepared] = ['* FROM people WHERE id = $1', { name: 'person', values: [1] }]
  await session.read(rest, prepared)
  if (index % VISITS_PER_MIGRATION !== VISITS_PER_MIGRATION / 4) return
  const isWidened = index % (2 * VISITS_PER_MIGRATION) < VISITS_PER_MIGRATION
  await other.ask(
    `ALTER TABLE people ${isWidened ? `ALTER name TYPE varchar(${50 + index})` : `ADD extra_${index} int`}`,
  )
  await session.ask(`SELECT ${SERVER}, ${rest}`, { ...prepared, expectedSqlState: '0A000' })
  session.close()
})

/** Each visit is a step of a long transaction. Every second one ends in two phases. */
export const JOB = work('job: import', async ({ session, index }) => {
  const step = index % STEPS_PER_JOB
  const insert = `INSERT INTO imports VALUES (${index})`
  if (step === 0) await session.ask('BEGIN')
  await session.ask(step % STEPS_PER_SAVEPOINT === 1 ? `SAVEPOINT s; ${insert}; RELEASE s` : insert)
  if (step < STEPS_PER_JOB - 1) return
  const name = `'${session.database}'`
  const isPrepared = index % (2 * STEPS_PER_JOB) === step
  for (const sql of isPrepared
    ? [`PREPARE TRANSACTION ${name}`, `COMMIT PREPARED ${name}`]
    : ['COMMIT'])
    await session.ask(sql)
  await session.read('count(*) FROM imports')
})

export const UNEVEN = work('uneven: one statement for all tenants', async ({ session, chance }) => {
  const isShortRead = !chance.oneIn(8)
  const values = [isShortRead ? chance.between(1, 5) : LARGE_TENANT_ROWS]
  const sql = `SELECT ${SERVER}, body FROM documents WHERE id <= $1 ORDER BY id`
  await session.ask(sql, { name: 'documents', values, isShortRead })
})
