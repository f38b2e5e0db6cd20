/** Runs the statements of one file on both sides, and judges each. */
import type { DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import type { MeshNode } from '../../../src/index.ts'
import { splitAtSemicolons, withoutComments } from '../../../src/sql/statements.ts'
import type { SqlRecord } from './records.ts'
import { LibrarySession, type Outcome, runPlain } from './sides.ts'
import { isExpected } from './values.ts'

export interface Verdict extends SqlRecord {
  /** Begins with `equal`, `refused`, `known`, `skipped` or `differs`. */
  readonly kind: string
  readonly plain?: Outcome
  readonly library: Outcome
}

interface Pair {
  readonly plain: DuckDBConnection
  readonly library: LibrarySession
}

/** The refusals of docs/ENGINES.md: the node's message, and what the statement must then hold. */
const LISTED: ReadonlyArray<readonly [kind: string, message: RegExp, statement: RegExp]> = [
  [
    'session',
    /^[A-Z]+ is not allowed/,
    /^(?:explain\b.*?)?(?:(?:re)?set|use|begin|start|commit|end|rollback|abort|prepare|execute|deallocate)\b/is,
  ],
  ['session', /^temporary objects/, /\btemp(?:orary)?\b/i],
  ['PRAGMA and CALL', /^(?:PRAGMA|CALL) is not allowed/, /^(?:explain\b.*?)?(?:pragma|call)\b/is],
  [
    'files and extensions',
    /^[A-Z ]+ is not allowed/,
    /\b(?:copy|attach|detach|(?:dis)?connect|export|import|install|load|extensions?|secret|external|database)\b/i,
  ],
  [
    'functions',
    /^the function \w+ is not allowed/,
    /\b(?:read_(?:csv|json|ndjson|parquet|text|blob|duckdb)\w*|parquet_\w+|glob|sniff_csv|arrow_scan\w*|query|json_execute_serialized_sql|\w+_(?:logging|profiling|logs?|external_resource\w*))"?\s*\(/i,
  ],
  ['functions', /^duckdb_logs is not allowed/, /\bduckdb_logs/i],
]

/** Matches statements whose rows depend on chance, the clock, the instance or the plan. */
const VARIES =
  /random|uuid|\bnow\b|today|current_|localtime|_timestamp\(\)|\bage\(|sample|reservoir|^explain|duckdb_|pragma_|pg_|txid|\bstats\(|vector_type/i
/** DuckDB 2.0.1 returns an uninitialized count if the index exists. */
const ANY_COUNT = /\bindex if not exists\b/i
const WRITES = /^(?:insert|update|create|alter|merge|delete|with)\b/i
/** Matches statements that make a million rows or more. */
const HUGE = /\b(?:range|generate_series|repeat)\s*\([^)]*(?:\d[\d_]{6}|\de\d|\d{3}\s*\*)/i

export async function* compareFile(
  records: readonly SqlRecord[],
  instance: DuckDBInstance,
  node: MeshNode,
  database: string,
): AsyncGenerator<Verdict> {
  const pairs = new Map<string, Pair>()
  let hasVaryingData = false
  try {
    for (const record of records) {
      if (HUGE.test(record.sql)) return
      const pair = pairs.get(record.connection) ?? {
        plain: await instance.connect(),
        library: new LibrarySession(node, database),
      }
      pairs.set(record.connection, pair)
      for (const sql of statementsOf(record.sql)) {
        const bare = withoutComments(sql, 'duckdb').trim()
        hasVaryingData ||= VARIES.test(bare) && WRITES.test(bare)
        const verdict = await compare(
          pair,
          sql,
          bare,
          hasVaryingData || VARIES.test(bare) || ANY_COUNT.test(bare),
        )
        const isConcurrent = [...pairs.values()].some(
          (other) => other !== pair && other.library.isInTransaction,
        )
        const differs = verdict.kind.startsWith('differs')
        const kind = verdict.kind + (differs && isConcurrent ? ', beside a transaction' : '')
        yield { ...record, ...verdict, sql, kind }
        // The two databases may hold different data from here on.
        if (kind.startsWith('skipped') || (differs && WRITES.test(bare))) return
      }
    }
  } finally {
    for (const { plain, library } of pairs.values()) {
      await library.end(false)
      plain.closeSync()
    }
  }
}

function statementsOf(sql: string): string[] {
  return splitAtSemicolons(sql, 'duckdb').filter(
    (part) => withoutComments(part, 'duckdb').trim() !== '',
  )
}

async function compare(
  pair: Pair,
  sql: string,
  bare: string,
  varies: boolean,
): Promise<Omit<Verdict, keyof SqlRecord>> {
  const library = await runInLibrary(pair.library, sql, bare)
  const { error = '' } = library
  const [refusal] = LISTED.find(([, message, text]) => message.test(error) && text.test(bare)) ?? []
  // A refused statement does not run in plain DuckDB either, so that both keep the same data.
  const plain = refusal === undefined ? await runPlain(pair.plain, sql) : undefined
  // A node takes the snapshot at BEGIN, DuckDB with the first statement.
  if (pair.library.isInTransaction && /^(?:begin|start)\b/i.test(bare))
    await runPlain(pair.plain, 'SELECT txid_current()')
  // Every error ends a transaction of the library. DuckDB goes on after some.
  if (library.error !== undefined && pair.library.isInTransaction) {
    await pair.library.end(false)
    await runPlain(pair.plain, 'ROLLBACK')
  }
  return plain === undefined
    ? { kind: `refused: ${refusal}`, library }
    : { kind: kindOf(plain, library, varies), plain, library }
}

function runInLibrary(session: LibrarySession, sql: string, bare: string): Promise<Outcome> {
  if (!session.isInTransaction && /^(?:begin|start)(?: transaction)?(?: read \w+)?$/i.test(bare))
    return session.begin(/only$/i.test(bare))
  if (session.isInTransaction && /^(?:commit|end|rollback|abort)(?: transaction)?$/i.test(bare))
    return session.end(/^(?:commit|end)/i.test(bare))
  return session.run(sql)
}

function kindOf(plain: Outcome, library: Outcome, varies: boolean): string {
  if (/^INTERRUPT/i.test(plain.error ?? '')) return 'skipped: too slow in plain DuckDB'
  if (library.error !== undefined) {
    if (plain.error === undefined) return `differs: only the node fails, ${library.code}`
    return /INTERNAL|CRASHED|TIMEOUT/.test(library.code ?? '')
      ? `differs: the node fails with ${library.code}`
      : 'equal: both fail'
  }
  if (plain.error !== undefined) return 'differs: only DuckDB fails'
  if (varies || plain.rows === null) return 'equal: both succeed, rows not compared'
  if (!isExpected(plain.rows, library.rows)) return 'differs: rows'
  return plain.losesMembers === true
    ? 'known: a struct without names loses members'
    : 'equal: same rows'
}
