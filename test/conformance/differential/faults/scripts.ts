/** Generates the transactions of one client, which goes on after errors as a psql script does. */
import { Chance } from '../chance.ts'
import type { Side } from '../cluster.ts'
import { describeRequest, type Request, type Statement, withComment } from '../requests.ts'
import { asSimple, withSimpler } from '../shrink.ts'
import type { Fault } from './proxy.ts'

/** No index is unique, so that a statement that runs twice leaves two rows. */
export const LEDGER_SCHEMA = `
  CREATE TABLE entries (n int);
  CREATE FUNCTION enter(n int) RETURNS int LANGUAGE sql
    AS 'INSERT INTO entries VALUES (n) RETURNING n';
  CREATE FUNCTION stable_enter(n int) RETURNS int STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN enter(n); END';
  CREATE PROCEDURE call_enter(n int) LANGUAGE sql AS 'INSERT INTO entries VALUES (n)';
`

const MANNERS = [
  'fault-comments',
  'fault-pipelines',
  'fault-hidden-writes',
  'fault-stable-writes',
  'fault-savepoints',
  'fault-chains',
  'fault-shared-messages',
] as const

export type FaultFeature = (typeof MANNERS)[number] | `fault-${Fault['kind']}`

export interface LedgerStatement extends Statement {
  /** The transaction's number, from 1. Its rows are 10 times that, plus 0 to 9. */
  readonly transaction: number
  /** The row that stays when the transaction commits. */
  readonly keeps?: number
  /** Set on the last statement of a transaction. `implicit` has no BEGIN and no COMMIT. */
  readonly ends?: 'commit' | 'rollback' | 'implicit'
  /** The statement fails on purpose, and so must be the last of its request. */
  readonly fails?: true
}

export interface Script {
  readonly entry: Side
  readonly features: readonly FaultFeature[]
  readonly faultKind: Fault['kind']
  /** A silence takes seconds, so it strikes at this one boundary only. */
  readonly silenceAt: Omit<Fault, 'kind'>
  readonly isPipelined: boolean
  readonly requests: ReadonlyArray<Request<LedgerStatement>>
}

export function generateScript(seed: number, leftOut: ReadonlySet<string>): Script {
  const chance = new Chance(seed)
  const manners = MANNERS.filter((name) => chance.oneIn(2) && !leftOut.has(name))
  const has = (name: (typeof MANNERS)[number]): boolean => manners.includes(name)
  const drawn = chance.oneIn(16)
    ? 'silence'
    : chance.pick<Fault['kind']>(['close', 'close', 'reset', 'late', 'stall'])
  const faultKind = leftOut.has(`fault-${drawn}`) ? 'close' : drawn

  const write = (n: number): string => {
    if (has('fault-stable-writes') && chance.oneIn(4)) return `SELECT stable_enter(${n})`
    if (!has('fault-hidden-writes')) return `INSERT INTO entries VALUES (${n})`
    return chance.pick([
      `SELECT enter(${n})`,
      `CALL call_enter(${n})`,
      `DO 'BEGIN PERFORM enter(${n}); END'`,
      `WITH w AS (INSERT INTO entries VALUES (${n}) RETURNING n) SELECT n FROM w`,
    ])
  }

  const requests: Array<Request<LedgerStatement>> = []
  let unsent: LedgerStatement[] = []
  const endRequest = (): void => {
    const statements = unsent.map((one) => (has('fault-comments') ? withComment(chance, one) : one))
    if (statements.length > 0)
      requests.push({ protocol: chance.oneIn(3) ? 'extended' : 'simple', statements })
    unsent = []
  }

  const count = chance.between(1, 2)
  let isChained = false
  for (let transaction = 1; transaction <= count; transaction++) {
    const body = Array.from({ length: chance.between(1, 2) }, (_, index): LedgerStatement => {
      const keeps = 10 * transaction + index
      return { transaction, text: write(keeps), keeps }
    })
    if (!isChained && chance.oneIn(3)) {
      endRequest()
      unsent = body.map((one) => (one === body.at(-1) ? { ...one, ends: 'implicit' } : one))
      endRequest()
      continue
    }
    const plain = (text: string): LedgerStatement => ({ transaction, text })
    if (chance.oneIn(4)) body.unshift(plain('SELECT count(*) FROM entries'))
    if (has('fault-savepoints') && chance.oneIn(2)) {
      const undone: LedgerStatement = chance.oneIn(2)
        ? plain(write(10 * transaction + 9))
        : { ...plain('SELECT 1 / 0'), fails: true }
      body.splice(1, 0, plain('SAVEPOINT s'), undone, plain('ROLLBACK TO s'))
    }
    if (!isChained) body.unshift(plain(chance.pick(['BEGIN', 'START TRANSACTION'])))
    isChained = has('fault-chains') && transaction < count && chance.oneIn(2)
    const ends = chance.oneIn(6) ? 'rollback' : 'commit'
    const word = chance.pick(ends === 'commit' ? ['COMMIT', 'END'] : ['ROLLBACK', 'ABORT'])
    body.push({ ...plain(isChained ? `${word} AND CHAIN` : word), ends })
    const splitOneIn = chance.pick([1, 2, 100])
    for (const statement of body) {
      unsent.push(statement)
      if (statement.fails === true || chance.oneIn(splitOneIn)) endRequest()
    }
    if (!has('fault-shared-messages')) endRequest()
  }
  endRequest()

  return {
    entry: chance.pick<Side>(['primary', 'replica']),
    features: [...manners, `fault-${faultKind}`],
    faultKind,
    silenceAt: {
      direction: chance.pick(['to the server', 'from the server'] as const),
      after: chance.between(0, requests.length - 1),
    },
    isPipelined: has('fault-pipelines') && chance.oneIn(2),
    requests,
  }
}

export function describeScript(script: Script, answers: readonly string[][]): string[] {
  return [
    `features: ${script.features.join(', ')}`,
    `the client enters at the ${script.entry}'s node${script.isPipelined ? ', and sends all at once' : ''}`,
    ...script.requests.flatMap((request, index) => [
      describeRequest(request),
      `  -> ${answers[index]?.join(', ')}`,
    ]),
  ]
}

/** Leaves out only what keeps each transaction well formed. */
export function smallerScripts(script: Script): Script[] {
  const all = script.requests.flatMap(({ statements }) => statements)
  const keeping = (isKept: (statement: LedgerStatement) => boolean): Script['requests'] =>
    script.requests
      .map((request) => ({ ...request, statements: request.statements.filter(isKept) }))
      .filter(({ statements }) => statements.length > 0)
  const isChained = all.some(({ text }) => text.endsWith('AND CHAIN'))
  const transactions = new Set(all.map(({ transaction }) => transaction))
  const removable = transactions.size > 1 && !isChained ? [...transactions] : []
  const writes = all.filter(({ keeps, ends }) => keeps !== undefined && ends === undefined)
  return [
    ...(script.isPipelined ? [{ ...script, isPipelined: false }] : []),
    ...[
      ...removable.map((removed) => keeping(({ transaction }) => transaction !== removed)),
      ...writes.map((removed) => keeping((statement) => statement !== removed)),
      ...withSimpler(script.requests, asSimple),
    ].map((requests) => ({ ...script, requests })),
  ]
}
