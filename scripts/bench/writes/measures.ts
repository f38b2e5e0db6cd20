/** The measures of `bench writes`. Each runs both builds in turns, and swaps who goes first. */
import { median } from '../../lab/figures.ts'
import type { ServedBuild, Session } from './served-build.ts'

const ONE_ROW_RATIO_MAX = 1.1
const CLIENTS = 16
const TABLE_ROWS = { small: 10_000, large: 1_000_000 } as const

/** Each measure has tables of its own, so that none inherits the changed rows of another. */
export const SCHEMA = Object.entries({ ...TABLE_ROWS, single: 10_000, whole: 1_000_000, added: 0 })
  .map(
    ([table, rows]) => `CREATE TABLE ${table} (k INTEGER PRIMARY KEY, n INTEGER NOT NULL);
      INSERT INTO ${table} SELECT range, 0 FROM range(${rows})`,
  )
  .join(';')

export type Pair<T> = readonly [release: T, current: T]

export interface Result {
  readonly name: string
  readonly unit: 'ms' | 'commits/s'
  readonly release: number
  readonly current: number
  /** The largest allowed ratio of `current` to `release`; null if the measure is only reported. */
  readonly ratioMax: number | null
}

/** A measure takes this many turns, or fewer when its time is up. */
export interface Budget {
  readonly turns: number
  readonly withinMs: number
}

type Commit = (session: Session, n: number) => Promise<unknown>

const updateOne = (n: number): string =>
  `UPDATE single SET n = ${n} WHERE k = ${n % TABLE_ROWS.small}`

const ONE_ROW: Readonly<Record<string, Commit>> = {
  'INSERT with literals': ({ send }, n) => send(`INSERT INTO added VALUES (${n}, ${n})`),
  'INSERT with parameters': ({ send }, n) => send('INSERT INTO added VALUES ($1, $2)', [n, n]),
  'UPDATE with literals': ({ send }, n) => send(updateOne(n)),
  'UPDATE with parameters': ({ send }, n) =>
    send('UPDATE single SET n = $1 WHERE k = $2', [n, n % TABLE_ROWS.small]),
  'BEGIN, UPDATE, COMMIT': ({ sendInTransaction }, n) => sendInTransaction(updateOne(n)),
}

export async function* oneRowCommits(
  builds: Pair<ServedBuild>,
  budget: Budget,
): AsyncGenerator<Result> {
  let n = 0
  for (const kind of ['port', 'library'] as const) {
    const sessions = [await builds[0][kind](), await builds[1][kind]()] as const
    for (const [name, commit] of Object.entries(ONE_ROW)) {
      const sample = (session: Session): Promise<number> => timeMs(() => commit(session, ++n))
      // The first turns warm up the compiler and the caches.
      await inTurns(sessions, { turns: budget.turns / 5, withinMs: budget.withinMs / 5 }, sample)
      const medians = await inTurns(sessions, budget, sample)
      yield { name: `${name}, ${kind}`, unit: 'ms', ...medians, ratioMax: ONE_ROW_RATIO_MAX }
    }
  }
}

export async function* millionRowUpdate(
  builds: Pair<ServedBuild>,
  budget: Budget,
): AsyncGenerator<Result> {
  const sessions = [await builds[0].port(), await builds[1].port()] as const
  const medians = await inTurns(sessions, budget, ({ send }) =>
    timeMs(() => send('UPDATE whole SET n = n + 1')),
  )
  yield { name: 'UPDATE of 1,000,000 rows', unit: 'ms', ...medians, ratioMax: null }
}

const SHAPES = [
  ['statements', true, 'send'],
  ['transactions in one way', false, 'sendInTransaction'],
  ['transactions in mixed ways', true, 'sendInTransaction'],
] as const

/** With `RETURNING`, DuckDB deletes and inserts the row; without, it changes the row in place. */
export async function* concurrentCommits(
  builds: Pair<ServedBuild>,
  turns: number,
  turnMs: number,
): AsyncGenerator<Result> {
  const connect = (build: ServedBuild): Promise<Session[]> =>
    Promise.all(Array.from({ length: CLIENTS }, () => build.port()))
  const crowds = [await connect(builds[0]), await connect(builds[1])] as const
  for (const [table, rows] of Object.entries(TABLE_ROWS))
    for (const [shape, isMixed, method] of SHAPES) {
      let sent = 0
      const statementOf = (client: number): string => {
        // A prime spreads the rows over the table. No two clients ever have the same row.
        const key = ((sent++ * 7_919) % (rows / CLIENTS)) * CLIENTS + client
        const returning = isMixed && client % 2 === 1 ? ' RETURNING n' : ''
        return `UPDATE ${table} SET n = n + 1 WHERE k = ${key}${returning}`
      }
      const medians = await inTurns(crowds, { turns, withinMs: Infinity }, (crowd) =>
        commitsPerSecond(crowd, turnMs, (session, client) => session[method](statementOf(client))),
      )
      const name = `${CLIENTS} clients, ${rows.toLocaleString('en')} rows, ${shape}`
      yield { name, unit: 'commits/s', ...medians, ratioMax: null }
    }
}

async function commitsPerSecond(
  crowd: readonly Session[],
  forMs: number,
  commit: (session: Session, client: number) => Promise<unknown>,
): Promise<number> {
  let commits = 0
  const untilMs = performance.now() + forMs
  const work = async (session: Session, client: number): Promise<void> => {
    for (; performance.now() < untilMs; commits++) await commit(session, client)
  }
  const tookMs = await timeMs(() => Promise.all(crowd.map(work)))
  return (1000 * commits) / tookMs
}

/** Returns the median of the samples of each build. */
async function inTurns<T>(
  subjects: Pair<T>,
  { turns, withinMs }: Budget,
  sample: (subject: T) => Promise<number>,
): Promise<Pick<Result, 'release' | 'current'>> {
  const samples: Pair<number[]> = [[], []]
  const untilMs = performance.now() + withinMs
  for (let turn = 0; turn < turns && performance.now() < untilMs; turn++)
    for (const at of turn % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const))
      samples[at].push(await sample(subjects[at]))
  return { release: median(samples[0]), current: median(samples[1]) }
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now()
  await work()
  return performance.now() - startedMs
}
