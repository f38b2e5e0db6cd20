/** The flags and arguments that `rdb db:query` and `rdb db:explain-route` share. */
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Option, type Command } from 'commander'
import type { Priority } from '../../../base/core/priority.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import type { NodeFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { isDatabaseList } from '../../query/several-databases.ts'
import { repeated } from '../../flag-values.ts'

export interface QueryFlags extends NodeFlags {
  readonly file?: string
  readonly param?: readonly string[]
  readonly priority: Priority
  readonly route?: string
  readonly session?: string
}

export function addQueryOptions(command: Command): Command {
  return command
    .option('-f, --file <path>', 'read the SQL from a file; - is the standard input')
    .option(
      '-p, --param <value>',
      'value of the next placeholder (? or, in PostgreSQL, $1); repeatable',
      repeated,
    )
    .addOption(
      new Option('--priority <priority>', 'how soon it runs on a busy node')
        .choices(['critical', 'high', 'normal', 'low'])
        .default('normal'),
    )
    .option(
      '--route <hints>',
      'routing hints separated by commas: local-only, prefer-remote, zone=…, label=…, max-staleness=…, consistency=…, strategy=…, within=…, cheapest',
    )
    .option('--session <name>', 'keep reads of this session on one node, where they see its writes')
}

/** Reads a statement from the argument, from a file or from the standard input. */
export async function readSql(
  argument: string | undefined,
  file: string | undefined,
  { stdin, cwd }: Pick<CliContext, 'stdin' | 'cwd'>,
  signal: AbortSignal,
): Promise<string> {
  const isGiven = argument !== undefined && argument !== '-'
  if (isGiven && file !== undefined)
    refuse('SQL was given both as an argument and with --file', 'Leave one of them out.')
  // Waiting silently for someone to type looks like a hang, unless `-` asked for it.
  if (argument === undefined && file === undefined && stdin.isTerminal)
    refuse(
      'there is no SQL to run',
      'Give it as an argument or with --file, pipe it in, or give - to type it.',
    )
  const sql = isGiven
    ? argument
    : file === undefined || file === '-'
      ? await stdin.read(signal)
      : await readSqlFile(file, cwd)
  if (sql.trim() === '')
    refuse('the SQL is empty', 'Give a statement as an argument, with --file or on stdin.')
  return sql
}

/** Reads the statements of a transaction, or the single statement of a query. */
export async function readStatements(
  given: readonly string[],
  flags: QueryFlags & { readonly transaction?: true; readonly readOnly?: true },
  context: Pick<CliContext, 'stdin' | 'cwd'>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { transaction, readOnly, file, param } = flags
  if (transaction !== true) {
    if (given.length > 1)
      refuse(
        `${given.length} statements were given without --transaction`,
        'Quote the statement as one argument, or add --transaction to run them together.',
      )
    if (readOnly === true)
      refuse('--read-only needs --transaction', 'Leave --read-only out for a single statement.')
    return [await readSql(given[0], file, context, signal)]
  }
  if (file !== undefined)
    refuse(
      '--transaction does not take --file',
      'Give each statement as an argument, or run the file with rdb shell.',
    )
  if (param !== undefined)
    refuse(
      '--transaction does not take --param',
      'Write the values into the statements, or use connection.transaction() of the library.',
    )
  if (given.length === 0 || given.some((sql) => sql.trim() === ''))
    refuse('a statement of the transaction is missing', 'Give each statement as an argument.')
  return given
}

async function readSqlFile(path: string, cwd: string): Promise<string> {
  try {
    return await readFile(resolve(cwd, path), 'utf8')
  } catch (error) {
    return refuse(
      `--file ${path} cannot be read: ${errorMessage(error)}`,
      'Check the path and its permissions.',
    )
  }
}

function refuse(message: string, nextStep: string): never {
  throw new MeshError('ERR_OPTION_INVALID', message, { nextStep })
}

/**
 * Decides whether the first argument is the optional database or already a statement. Only one-word
 * statements such as CHECKPOINT look like a name; they need the database before them.
 */
export function splitDatabase(
  first: string | undefined,
  others: readonly string[],
): { readonly database: string | undefined; readonly sql: readonly string[] } {
  return first === undefined || isDatabaseList(first)
    ? { database: first, sql: others }
    : { database: undefined, sql: [first, ...others] }
}
