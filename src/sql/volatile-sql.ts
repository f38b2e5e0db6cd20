/** Recognises reads whose result changes with each run and must not be shared. */
import { withoutComments } from './statements.ts'

/**
 * Functions and clauses of DuckDB and PostgreSQL that depend on randomness, the clock, sequences,
 * sessions, settings, server state, samples, or files and hosts outside the database. They match
 * anywhere in the text, even in a literal: a false match costs one run, a miss a wrong answer. For
 * uses inside views and functions, see engines/varying-names.ts.
 */
const names = [
  'random',
  'setseed',
  'uuid\\w*',
  'gen_random_\\w+',
  'shuffle',
  'list_shuffle',
  'random_normal',
  'now',
  'today',
  "(?:tomorrow|yesterday)(?<='[^']{0,64})",
  'ago(?=\\s*\\()',
  'current_\\w+',
  'localtime\\w*',
  'get_current_\\w+',
  'transaction_timestamp',
  'statement_timestamp',
  'clock_timestamp',
  'timeofday',
  'age(?=\\s*\\()',
  'nextval',
  'currval',
  'lastval',
  'last_value(?!\\s*\\()',
  'setval',
  'txid_\\w+',
  'mxid_age',
  'pg_\\w+',
  'duckdb_\\w+',
  'information_schema',
  'pragma\\w*',
  'show',
  'describe',
  'explain',
  'session_user',
  'user',
  'getvariable',
  'getenv',
  'inet_\\w+',
  'version(?=\\s*\\()',
  'tablesample',
  'using\\s+sample',
  'dblink\\w*',
  '(?:read|scan|parquet|glob|sniff|iceberg|delta|sqlite|postgres|mysql)_\\w+',
  'glob(?=\\s*\\()',
  'for\\s+(?:no\\s+key\\s+)?update',
  'for\\s+(?:key\\s+)?share',
]
const volatile = new RegExp(`(?<![\\w$])(?:${names.join('|')})(?![\\w$])`, 'i')

export function mayBeVolatile(sql: string): boolean {
  if (volatile.test(sql)) return true
  // A comment may stand between the words of a clause.
  const bare = withoutComments(sql, 'duckdb')
  return bare !== sql && volatile.test(bare)
}
