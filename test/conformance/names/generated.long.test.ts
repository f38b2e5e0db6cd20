/** A statement at the port of a DuckDB database changes what it changes on PostgreSQL. */
import { expect, it } from 'vitest'
import { postgresBin } from '../../support/processes/postgres.ts'
import { withJudge, withPostgres } from '../dialect/servers.ts'
import type { Answer, Session } from '../dialect/session.ts'
import { type Case, CASES, SET_UP } from './cases.ts'
import { contentsOf, DUCKDB_OBJECTS, POSTGRES_OBJECTS } from './contents.ts'

/** DuckDB cannot hold two names that differ only in case, and lacks SELECT INTO. */
const KNOWN_REFUSAL = /^telling "|into clause/
/** A view or a type that is only read is found in lower case too: DuckDB may have created it. */
const KNOWN_READ = /FROM Mixed_v|::Mixed_e/

/** Runs a case and rolls it back. The contents are null if it has failed. */
async function attempt(
  session: Session,
  { path, sql }: Case,
  objectsQuery: string,
): Promise<readonly [Answer, string[] | null]> {
  await session.require(`BEGIN; SET LOCAL search_path = ${path}`)
  const answer = await session.ask(sql)
  let contents = null
  if (answer.code === undefined) {
    await session.require("SET LOCAL search_path TO DEFAULT; SET LOCAL reedbase.dialect = 'duckdb'")
    contents = await contentsOf(session, objectsQuery)
  }
  await session.require('ROLLBACK')
  return [answer, contents]
}

it.skipIf(postgresBin === null)('leaves all schemas as PostgreSQL does', () =>
  withPostgres((server) =>
    withJudge(server, async ({ postgres, port }) => {
      for (const sql of SET_UP) await Promise.all([postgres.require(sql), port.require(sql)])
      const before = await contentsOf(postgres, POSTGRES_OBJECTS)
      const faults: string[] = []
      for (const each of CASES.filter(({ sql }) => !KNOWN_READ.test(sql))) {
        const [[, wanted], [answer, found]] = await Promise.all([
          attempt(postgres, each, POSTGRES_OBJECTS),
          attempt(port, each, DUCKDB_OBJECTS),
        ])
        const label = `${each.sql} [${each.path}]`
        if (answer.code === undefined) {
          const differing = [...(found ?? []), ...(wanted ?? before)].filter(
            (line, _, all) => all.indexOf(line) === all.lastIndexOf(line),
          )
          if (String(found) !== String(wanted ?? before))
            faults.push(`wrong: ${label}: ${differing.join('; ')}`)
        } else if (
          wanted !== null &&
          !(answer.code === '0A000' && KNOWN_REFUSAL.test(answer.message))
        )
          faults.push(`refused: ${label}: ${answer.message}`)
      }
      expect(faults, `${faults.length} of ${CASES.length}`).toEqual([])
    }),
  ),
)
