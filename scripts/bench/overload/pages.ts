/**
 * The load of a web application, sent by pgbench. A page is eight point reads and two short scans,
 * without or with BEGIN. One request in twenty is a write.
 */
import { execFile } from 'node:child_process'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import pg from 'pg'
import { postgresBin, type TestServer } from '../../../test/support/processes/postgres.ts'
import { type Answer, CLIENTS, DATABASE, TIMEOUT_MS } from './application.ts'

const PICK = '\\set id random(1, 99000)\n'
const POINT = `${PICK}SELECT abalance FROM pgbench_accounts WHERE aid = :id;\n`
const SCAN =
  'SELECT aid FROM pgbench_accounts WHERE aid BETWEEN :id AND :id + 1000 ORDER BY abalance DESC LIMIT 20;\n'
const PAGE = POINT.repeat(8) + SCAN.repeat(2)
const WRITE = `${PICK}UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :id;\n`
const CHECK_PAUSE_MS = 300

export interface PageUrls {
  /** The address that the application connects to. */
  readonly url: string
  readonly primaryUrl: string
}

export async function createPageTables(primary: TestServer): Promise<void> {
  await pgbench(['--initialize', '--quiet', primary.url(DATABASE)], {})
  await primary.sql('CREATE TABLE counter AS SELECT 0 AS value', DATABASE)
}

/** Requests pages in a closed loop, and checks for stale reads meanwhile. */
export async function loopPages(
  urls: PageUrls,
  hasBegin: boolean,
  seconds: number,
): Promise<Answer[]> {
  const page = hasBegin ? `BEGIN;\n${PAGE}COMMIT;\n` : PAGE
  return (await Promise.all([request(urls.url, page, seconds), checkReads(urls, seconds)])).flat()
}

async function request(url: string, page: string, seconds: number): Promise<Answer[]> {
  const cwd = await mkdtemp(join(tmpdir(), 'mesh-pages-'))
  try {
    await writeFile(join(cwd, 'page.sql'), page)
    await writeFile(join(cwd, 'write.sql'), WRITE)
    const load = [`--client=${CLIENTS}`, `--time=${Math.ceil(seconds)}`, '--protocol=extended']
    const args = [...load, '--file=page.sql@19', '--file=write.sql@1', '--no-vacuum', '--log', url]
    const answers: Answer[] = []
    const originMs = Date.now() - performance.now()
    await pgbench(args, { cwd, timeout: 1000 * Math.ceil(seconds) + TIMEOUT_MS }).catch(
      (error: unknown) => answers.push(failure(error)),
    )
    const log = (await readdir(cwd)).find((name) => name.startsWith('pgbench_log'))
    const text = log === undefined ? '' : await readFile(join(cwd, log), 'utf8')
    // A line has: client, number, duration or "failed", script, and the time of the end.
    for (const [, tookUs, second, us] of text.matchAll(/^\d+ \d+ (\w+) \d+ (\d+) (\d+)$/gm)) {
      const endedMs = 1000 * Number(second) + Number(us) / 1000 - originMs
      answers.push(
        tookUs === 'failed'
          ? failure(new Error('a page ended with a serialization failure or a deadlock'))
          : { endedMs, outcome: 'ok', isCheck: false },
      )
    }
    return answers
  } finally {
    await rm(cwd, { recursive: true, force: true })
  }
}

/**
 * Writes directly at the primary, and reads each value back at the application's address: outside
 * a transaction, then as the first and the second read after a plain BEGIN.
 */
async function checkReads({ url, primaryUrl }: PageUrls, seconds: number): Promise<Answer[]> {
  const endMs = performance.now() + 1000 * seconds
  const limits = { connectionTimeoutMillis: TIMEOUT_MS, query_timeout: TIMEOUT_MS }
  const writer = new pg.Client({ connectionString: primaryUrl, ...limits })
  const reader = new pg.Client({ connectionString: url, ...limits })
  const answers: Answer[] = []
  const value = async (client: pg.Client, sql: string): Promise<number | undefined> =>
    (await client.query<{ value: number }>(sql)).rows[0]?.value
  const check = async (): Promise<void> => {
    const written = await value(writer, 'UPDATE counter SET value = value + 1 RETURNING value')
    const outcome = (await value(reader, 'SELECT value FROM counter')) === written ? 'ok' : 'stale'
    answers.push({ endedMs: performance.now(), outcome, isCheck: true })
  }
  try {
    for (const client of [writer, reader])
      await client.on('error', (error) => answers.push(failure(error))).connect()
    while (performance.now() < endMs) {
      await check()
      await reader.query('BEGIN')
      await check()
      await check()
      await reader.query('COMMIT')
      await delay(CHECK_PAUSE_MS)
    }
  } catch (error) {
    answers.push(failure(error))
  }
  await Promise.all([writer.end(), reader.end()])
  return answers
}

function failure(error: unknown): Answer {
  return { endedMs: performance.now(), outcome: error as Error, isCheck: false }
}

async function pgbench(
  args: readonly string[],
  options: { cwd?: string; timeout?: number },
): Promise<void> {
  await promisify(execFile)(join(postgresBin as string, 'pgbench'), args, options)
}
