/** `rdb db:query`: runs a statement, or a transaction, and writes the results. */
import { Option, type Command } from 'commander'
import type { Client, QueryOptions, QueryResult } from '../../../client/types.ts'
import { MeshError } from '../../../base/errors.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'
import { unknownOutcome } from '../../../query-protocol/write-outcome.ts'
import { looksLikeRead } from '../../../sql/statements.ts'
import type { NodesView } from '../../../databases/views.ts'
import type { DecimalForm } from '../../../query-protocol/results/types.ts'
import { isNodeAddress, nodeCommand } from '../../command.ts'
import { type CliContext, Exit, OutputClosed } from '../../context.ts'
import { addAddressOptions, type AddressFlags, connectToNode } from '../../node-client.ts'
import { durationFlag } from '../../flag-values.ts'
import type { LocalNode } from '../../local-node.ts'
import { errorExitCode, errorText } from '../../output/error-text.ts'
import { counted } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { parseParameter } from './parameters.ts'
import { Progress, readingText } from '../../query/progress.ts'
import { addQueryOptions, type QueryFlags, readStatements, splitDatabase } from './query-flags.ts'
import {
  chosenFormat,
  decimalsOption,
  jsonOption,
  loadWriter,
  type OutputFormat,
  printed,
  resultFormats,
  strictOption,
} from '../../query/result-writer.ts'
import {
  cutValuesText,
  routeNotice,
  routingDecision,
  routingTimes,
  statementLine,
} from '../../query/route-text.ts'
import { addressed } from '../../query/several-databases.ts'
import { sqlExcerpt } from '../../query/sql-excerpt.ts'
import { warningsText } from '../../query/warnings-text.ts'
import { IS_DEFAULT_TIMEOUT } from '../../../query-protocol/paused.ts'

interface Flags extends QueryFlags, AddressFlags {
  readonly format?: OutputFormat
  readonly json?: true
  readonly decimals: DecimalForm
  readonly escapeFormulas?: true
  readonly timeout: string
  readonly transaction?: true
  readonly readOnly?: true
  readonly verbose?: true
  readonly explain?: true
  readonly strict?: true
}

const notes = `Only results go to stdout; warnings go to stderr and leave the exit code at 0. In JSON, integers keep all digits, decimals are strings unless --decimals is number, and blobs are \\x with hexadecimal digits. In CSV, null is empty and an empty text is "". If columns share a name, the later ones get a number: a, a_1.

--param reads a JSON number, true, false, null or "text"; anything else is a text. Name a type after :: to get exactly that: 12.340::DECIMAL(18,3), 2024-05-06::DATE, 1 day 02:00:00::INTERVAL, \\x00ff::BLOB, null::DATE. Write lists and structs as JSON: [1, 2]::BIGINT[], {"a": 1}::STRUCT(a BIGINT).

--transaction writes each result before the commit, so check the exit code: only 0 means that the changes were committed. Several results form one array of arrays in JSON, and are separated by an empty line in CSV. For a transaction across databases, name them with commas, and begin each statement with its database and a colon.`

export function configureQuery(command: Command, context: CliContext): void {
  command
    .argument('[database]', 'name of the database; not needed if there is only one')
    .argument('[sql...]', 'a statement, or those of a transaction; read from stdin if absent or -')
  addQueryOptions(command)
    .addOption(
      new Option('--format <format>', 'default: table on a terminal, jsonl elsewhere').choices(
        resultFormats,
      ),
    )
    .addOption(jsonOption())
    .addOption(decimalsOption())
    .addOption(strictOption())
    .option('--escape-formulas', 'in CSV for spreadsheets: an apostrophe before texts such as =1+1')
    .option('-t, --transaction', 'run all statements on one copy, and commit all changes or none')
    .option('--read-only', 'with --transaction: the statements only read, so any copy will do')
    .option('--timeout <duration>', 'time limit (ms, s, m, h)', '30s')
    .option('-v, --verbose', 'report on stderr where the query ran, why, and how long it took')
    .option('--explain', 'write the routing decision to stderr as one JSON object')
  addAddressOptions(command)
  nodeCommand(command, context, {
    takesAddress: true,
    notes,
    examples: [
      'rdb db:query "SELECT * FROM users LIMIT 10"',
      'rdb db:query users_prod "SELECT * FROM users LIMIT 10"',
      'rdb db:query users_prod "SELECT * FROM users WHERE id = ?" --param 42 --verbose',
      'rdb db:query shop "SELECT * FROM sales WHERE price = ? AND day = ?" --param "12.340::DECIMAL(18,3)" --param 2024-05-06::DATE',
      'rdb db:query users_prod --transaction "UPDATE accounts SET amount = amount - 5 WHERE id = 1" "UPDATE accounts SET amount = amount + 5 WHERE id = 2"',
      `rdb db:query orders,stock --transaction "orders: INSERT INTO orders VALUES (7, 'lamp')" "stock: UPDATE stock SET count = count - 1 WHERE item = 'lamp'"`,
      'rdb db:query users_prod --file report.sql --format csv > report.csv',
      'echo "SELECT 1" | rdb db:query users_prod --node 10.0.0.1:7400',
    ],
    run: async (node, flags: Flags, name: string | undefined, others: readonly string[]) => {
      const { database: named, sql: given } = splitDatabase(name, others)
      const { dataDir, signal } = node
      const timeoutMs = durationFlag('--timeout', flags.timeout)
      const parameters = (flags.param ?? []).map(parseParameter)
      const format = chosenFormat(flags, context.stdout)
      if (format === 'arrow') checkArrow(flags, given, context)
      const statements = await readStatements(given, flags, context, signal)
      if (named?.includes(',') === true && flags.transaction !== true)
        throw new MeshError('ERR_OPTION_INVALID', `${named} are several databases`, {
          nextStep: 'Name one of them, or add --transaction.',
        })
      const isRemote = isNodeAddress(flags.node)
      // A remote node resolves an empty database name itself.
      const database = isRemote ? (named ?? '') : await node.databaseOf(named)
      const [first = ''] = database.split(',')
      const reason = isRemote ? undefined : () => readingText(node, first)
      const isDefaultTimeout = command.getOptionValueSource('timeout') === 'default'
      const run = new QueryRun(
        { flags, format, timeoutMs, isDefaultTimeout, signal, reason },
        context,
      )
      const client = await run.connect(dataDir)
      if (flags.verbose === true && !isRemote) run.askThresholds(node, first)
      try {
        if (flags.transaction === true) await run.transaction(client, database, statements)
        else await run.query(client, database, statements[0] ?? '', parameters)
      } catch (error) {
        throw await run.explainError(error)
      } finally {
        await client.close()
      }
    },
  })
}

function checkArrow(flags: Flags, given: readonly string[], { stdout }: CliContext): void {
  if (stdout.isTerminal)
    throw new MeshError('ERR_OPTION_INVALID', '--format arrow is binary and garbles a terminal', {
      nextStep: 'Redirect the output to a file or to another program.',
    })
  if (flags.transaction === true && given.length > 1)
    throw new MeshError('ERR_OPTION_INVALID', '--format arrow can hold only one result', {
      nextStep: 'Choose jsonl, csv or json for several statements.',
    })
}

class QueryRun {
  readonly #flags: Flags
  readonly #format: OutputFormat
  readonly #timeoutMs: number
  readonly #isDefaultTimeout: boolean
  /** The time from which the time limit counts. */
  #limitFromMs: number
  readonly #signal: AbortSignal
  readonly #context: CliContext
  readonly #progress: Progress
  readonly #startedMs: number
  #sql = ''
  /** All statements of the transaction. */
  #stepsSql: readonly string[] = []
  #isInTransaction = false
  #thresholds: Promise<NodesView['thresholds'] | null> = Promise.resolve(null)

  constructor(
    {
      flags,
      format,
      isDefaultTimeout,
      timeoutMs,
      signal,
      reason,
    }: {
      readonly flags: Flags
      readonly format: OutputFormat
      readonly timeoutMs: number
      readonly isDefaultTimeout: boolean
      readonly signal: AbortSignal
      readonly reason: (() => Promise<string | null>) | undefined
    },
    context: CliContext,
  ) {
    this.#flags = flags
    this.#format = format
    this.#timeoutMs = timeoutMs
    this.#signal = signal
    this.#context = context
    this.#startedMs = context.nowMs()
    this.#limitFromMs = this.#startedMs
    this.#isDefaultTimeout = isDefaultTimeout
    this.#progress = new Progress(context, reason)
  }

  async connect(dataDir: string): Promise<Client> {
    try {
      const limits = { timeoutMs: this.#timeoutMs, signal: this.#signal }
      return await connectToNode(this.#flags, { dataDir, ...limits }, this.#context)
    } catch (error) {
      await this.#progress.end()
      throw error
    }
  }

  /** Fetches the thresholds while the query runs. If that fails, the report omits them. */
  askThresholds(node: LocalNode, database: string): void {
    this.#thresholds = node
      .ask('nodes', { database })
      .then((view) => view.thresholds)
      .catch(() => null)
  }

  async query(
    client: Client,
    database: string,
    sql: string,
    parameters: ReadonlyArray<ReturnType<typeof parseParameter>>,
  ): Promise<void> {
    this.#sql = sql
    await this.#show((timeoutMs) =>
      client.query(sql, { ...this.#routing(), database, parameters, timeoutMs }),
    )
  }

  async transaction(
    client: Client,
    database: string,
    statements: readonly string[],
  ): Promise<void> {
    const { stdout, stderr, nowMs } = this.#context
    const { readOnly = false, verbose } = this.#flags
    const isArray = this.#format === 'json' && statements.length > 1
    const separator = isArray ? ',' : this.#format === 'csv' ? '\n' : ''
    const databases = database.split(',')
    const steps = statements.map((text) => addressed(databases, text))
    this.#stepsSql = steps.map(({ sql }) => sql)
    await client.transaction(
      databases.length === 1 ? database : databases,
      async (transaction) => {
        this.#isInTransaction = true
        // The begin may have waited for a pause. The node still limits the whole transaction.
        if (this.#isDefaultTimeout) this.#limitFromMs = nowMs()
        await this.#reportRoute(transaction.route)
        if (isArray) await stdout.write('[')
        for (const [index, { sql, database }] of steps.entries()) {
          this.#sql = sql
          if (index > 0 && separator !== '') await stdout.write(separator)
          await this.#show((timeoutMs) =>
            transaction.query(sql, {
              ...(databases.length > 1 && { database }),
              timeoutMs,
              signal: this.#signal,
            }),
          )
        }
        if (isArray) await stdout.write(']\n')
      },
      { ...this.#routing(), readOnly, timeoutMs: this.#leftMs() },
    )
    if (verbose === true || stderr.isTerminal)
      await stderr.write(
        `Committed ${counted(statements.length, 'statement')} in ${formatDuration(nowMs() - this.#startedMs)}\n`,
      )
  }

  /** Reports the outcome of a failed query, and returns the error that ends the command. */
  async explainError(caught: unknown): Promise<unknown> {
    await this.#progress.end()
    const { stderr } = this.#context
    if (caught instanceof OutputClosed && this.#isInTransaction && this.#flags.readOnly !== true) {
      const message = 'the reader closed the output, so the transaction was rolled back'
      const nextStep = 'Send the output to a file, or to a program that reads all of it.'
      if (!this.#stepsSql.every(looksLikeRead))
        return new MeshError('ERR_OUTPUT', message, { nextStep, cause: caught })
      // Even a SELECT may have written, through a function.
      await stderr.write(`warning: ${message}\n`)
    }
    const error = caught instanceof MeshError ? this.#inContext(caught) : caught
    const { code, details } = error instanceof MeshError ? error : { code: null, details: {} }
    if (
      this.#signal.aborted &&
      this.#flags.transaction !== true &&
      code === 'ERR_QUERY_AMBIGUOUS'
    ) {
      await stderr.write(errorText(error, this.#context))
      return new Exit(errorExitCode(error))
    }
    if (this.#signal.aborted)
      await stderr.write(
        this.#flags.transaction !== true
          ? 'Query cancelled.\n'
          : code === 'ERR_QUERY_AMBIGUOUS'
            ? 'Cancelled during the commit. Check whether the transaction took effect.\n'
            : 'Transaction cancelled and rolled back.\n',
      )
    else if ('position' in details && typeof details['position'] === 'number')
      await stderr.write(sqlExcerpt(this.#sql, details['position']))
    return error
  }

  #routing(): Omit<QueryOptions, 'database'> {
    const { priority, verbose, explain, route, session, strict } = this.#flags
    return {
      priority,
      signal: this.#signal,
      ...(this.#isDefaultTimeout && { [IS_DEFAULT_TIMEOUT]: true }),
      explain: verbose === true || explain === true,
      ...(route === undefined ? {} : { route }),
      ...(session === undefined ? {} : { session }),
      ...(strict === undefined ? {} : { strict }),
    }
  }

  /** The time limit includes connecting, so that a node that hangs cannot exceed it. */
  #leftMs(): number {
    const passedMs = this.#context.nowMs() - this.#limitFromMs
    return Math.max(1, Math.round(this.#timeoutMs - passedMs))
  }

  async #show(ask: (timeoutMs: number) => Promise<QueryResult>): Promise<void> {
    const { stdout, stderr, nowMs } = this.#context
    const { decimals, escapeFormulas, verbose, transaction } = this.#flags
    if (verbose === true) await stderr.write(statementLine(this.#sql))
    const timeoutMs = this.#leftMs()
    const startedMs = nowMs()
    const result = await printed(await ask(timeoutMs), decimals)
    const firstAnswerMs = nowMs() - startedMs
    if (transaction !== true) await this.#reportRoute(result.route)
    const write = await loadWriter(this.#format, { escapeFormulas })
    const losses: string[] = []
    let cut: number
    try {
      cut = await write(this.#progress.follow(result), stdout, (loss) => losses.push(loss))
    } finally {
      await this.#progress.end()
      // The warnings also apply to the first rows of a result that was cut short.
      if (result.warnings.length > 0) await stderr.write(warningsText(result.warnings, stderr))
    }
    const totalMs = nowMs() - startedMs
    for (const loss of losses) await stderr.write(`warning: ${loss}\n`)
    if (cut > 0)
      await stderr.write(`${cutValuesText(cut)} Add --format jsonl to see them in full.\n`)
    const trailer = result.trailer()
    if (trailer === null) return
    if (verbose === true && result.route !== null)
      await stderr.write(
        routingTimes(result.route, trailer, {
          firstAnswerMs,
          totalMs,
          thresholds: await this.#thresholds,
        }),
      )
    else if (this.#format === 'table' && stderr.isTerminal)
      await stderr.write(`${counted(trailer.rows, 'row')} in ${formatDuration(totalMs)}\n`)
  }

  async #reportRoute(route: RouteReport | null): Promise<void> {
    if (route === null) return
    const { stderr } = this.#context
    await this.#progress.pause()
    if (this.#flags.explain === true) await stderr.write(`${JSON.stringify(route)}\n`)
    if (this.#flags.verbose === true) await stderr.write(routingDecision(route))
    if (this.#flags.verbose !== true || route.decision !== 'forward')
      await stderr.write(routeNotice(route, stderr))
  }

  #inContext(error: MeshError): MeshError {
    if ('paused' in error.details) return error
    if (error.code === 'ERR_QUERY_TIMEOUT') return this.#timeoutError(error)
    // A single write has committed before its rows are printed.
    const isKept =
      error.code === 'ERR_OUTPUT' && !this.#isInTransaction && !looksLikeRead(this.#sql)
    return isKept ? unknownOutcome(error) : error
  }

  /** Names the limit that the user gave instead of the part that was left for the last step. */
  #timeoutError(error: MeshError): MeshError {
    const limit = formatDuration(this.#timeoutMs)
    if (this.#isInTransaction)
      return new MeshError(
        'ERR_QUERY_TIMEOUT',
        `the transaction took longer than ${limit} and was rolled back`,
        {
          nextStep: 'Raise --timeout, or split the transaction.',
          details: { ...error.details, started: 'no' },
          cause: error,
        },
      )
    // A query that never started, or was blocked, already says what it waited for.
    if (error.details['started'] === 'no' || 'blocked' in error.details) return error
    return new MeshError('ERR_QUERY_TIMEOUT', `no complete answer within ${limit}`, {
      nextStep: error.nextStep,
      details: error.details,
      cause: error,
    })
  }
}
