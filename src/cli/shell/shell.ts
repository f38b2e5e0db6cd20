/** Runs the statements and dot commands of a shell, typed or piped. */
import { MeshError } from '../../base/errors.ts'
import { MESH_DATABASE } from '../../base/name-forms.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { NodesView } from '../../databases/views.ts'
import type { DecimalForm } from '../../query-protocol/results/types.ts'
import type { CliContext } from '../context.ts'
import { LocalNode } from '../local-node.ts'
import { databasesTable } from '../output/databases-table.ts'
import { errorExitCode, errorText } from '../output/error-text.ts'
import { explainTable } from '../output/explain-table.ts'
import { formatCount } from '../output/format.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import { nodesTable } from '../output/nodes-table.ts'
import { Progress, withBatches, readingText } from '../query/progress.ts'
import { loadWriter, type OutputFormat } from '../query/result-writer.ts'
import { cutValuesText, routeNotice } from '../query/route-text.ts'
import { addressed } from '../query/several-databases.ts'
import { sqlExcerpt } from '../query/sql-excerpt.ts'
import { Catalog, catalogOf, type CatalogTable, readCatalog } from './catalog.ts'
import { columnsText, tableNamed, tablesText } from './catalog-text.ts'
import { dotCommands, helpText } from './dot-commands.ts'
import { RowLimit } from './row-limit.ts'
import { type Answer, ShellSession } from './shell-session.ts'
import { isSurelyRead, type Statement } from './statements.ts'
import { warningsText } from '../query/warnings-text.ts'

const rowsShownDefault = 200
const cancelledExitCode = 130

export interface ShellOptions {
  readonly database: string
  readonly dataDir: string
  readonly format: OutputFormat
  readonly decimals: DecimalForm
  readonly timeoutMs: number
  /** Limits the rows of a result and reports what each statement did. */
  readonly isInteractive: boolean
  readonly isStrict: boolean
}

export class Shell {
  readonly session: ShellSession
  readonly catalog: Catalog
  readonly #options: ShellOptions
  readonly #context: CliContext
  #rowsMax: number
  #isTiming: boolean
  #isOverloadReported = false

  constructor(options: ShellOptions, context: CliContext) {
    const { database, dataDir, timeoutMs, decimals, isInteractive, isStrict } = options
    this.#options = options
    this.#context = context
    this.#rowsMax = isInteractive ? rowsShownDefault : Infinity
    this.#isTiming = isInteractive
    this.session = new ShellSession({
      database,
      timeoutMs,
      decimals,
      isStrict,
      connect: async (signal) =>
        await (await context.modules.client()).connect({ dataDir, signal }),
    })
    this.catalog = new Catalog(
      async () => await this.#readCatalog(AbortSignal.timeout(timeoutMs)),
      () => context.nowMs(),
    )
  }

  /** One name, or several with commas between them. */
  get database(): string {
    return this.session.database
  }

  /** The database whose nodes and tables the dot commands show. */
  get #first(): string {
    return this.database.replace(/,.*/, '')
  }

  /** Returns the exit code of the statement and reports an error on stderr. */
  async run(statement: Statement, signal: AbortSignal): Promise<number> {
    try {
      await this.#query(statement.sql, signal)
      return 0
    } catch (error) {
      return await this.#report(error, statement, signal)
    }
  }

  /**
   * Runs a command that `dotCommand` returned. Returns its exit code like `run`, or null if the
   * shell should quit.
   */
  async command(
    text: string,
    { line, signal }: { readonly line: number; readonly signal: AbortSignal },
  ): Promise<number | null> {
    const [, name = '', argument = ''] = /^(\S*)\s*([^]*)/.exec(text) ?? []
    if (name === '.quit' || name === '.exit') return null
    try {
      await this.#command(name, argument, signal)
      return 0
    } catch (error) {
      return await this.#report(error, { sql: argument, line, sqlLine: line }, signal)
    }
  }

  /** @throws MeshError ERR_NO_NODE, ERR_DATABASE_UNKNOWN */
  async nodes(signal: AbortSignal): Promise<NodesView> {
    return await this.#node(signal).ask('nodes', { database: this.#first })
  }

  async #command(name: string, argument: string, signal: AbortSignal): Promise<void> {
    const { stdout } = this.#context
    switch (name) {
      case '.help':
        return await stdout.write(helpText())
      case '.clear':
        // Moves to the top left, then clears the screen and what was scrolled out of it.
        return stdout.isTerminal
          ? await stdout.write(Buffer.from('\x1b[H\x1b[2J\x1b[3J'))
          : undefined
      case '.nodes':
        return await stdout.write(nodesTable(await this.nodes(signal), this.#context))
      case '.explain':
        return await this.#explain(argument, signal)
      case '.databases':
        return await stdout.write(databasesTable(await this.#node(signal).ask('databases'), stdout))
      case '.use':
        return await this.#use(argument, signal)
      case '.tables':
        return await this.#showTables(argument, signal)
      case '.timing':
        if (argument !== 'on' && argument !== 'off')
          throw new MeshError(
            'ERR_OPTION_INVALID',
            `.timing needs on or off; it is ${this.#isTiming ? 'on' : 'off'} now`,
            { nextStep: 'Type .timing on or .timing off.' },
          )
        this.#isTiming = argument === 'on'
        return
      case '.rows':
        if (argument !== 'all' && !/^[1-9]\d{0,8}$/.test(argument))
          throw new MeshError(
            'ERR_OPTION_INVALID',
            `.rows needs a number or all; it is ${this.#rowsMax === Infinity ? 'all' : formatCount(this.#rowsMax)} now`,
            { nextStep: 'Type for example .rows 50.' },
          )
        this.#rowsMax = argument === 'all' ? Infinity : Number(argument)
        return
      default:
        throw new MeshError('ERR_OPTION_UNKNOWN', `${name} is not a command of the shell`, {
          nextStep: `Type one of ${dotCommands.map((command) => command.name).join(', ')}.`,
        })
    }
  }

  async #use(names: string, signal: AbortSignal): Promise<void> {
    if (names === '')
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `.use needs a database; it is ${this.database} now`,
        {
          nextStep: 'Type .databases for their names.',
        },
      )
    if (this.session.transactionState !== 'none')
      throw new MeshError('ERR_OPTION_INVALID', 'a transaction cannot switch its database', {
        nextStep: 'End it with COMMIT or ROLLBACK first.',
      })
    for (const database of names.split(','))
      if (database !== MESH_DATABASE) await this.#node(signal).ask('nodes', { database })
    this.session.database = names
    this.catalog.invalidate()
  }

  async #explain(sql: string, signal: AbortSignal): Promise<void> {
    if (sql === '')
      throw new MeshError('ERR_OPTION_INVALID', '.explain needs a statement', {
        nextStep: 'Type for example .explain SELECT 1.',
      })
    const view = await this.#node(signal).ask('explain', {
      ...addressed(this.database.split(','), sql),
      hints: '',
      priority: 'normal',
    })
    await this.#context.stdout.write(explainTable(view, this.#context.stdout))
  }

  async #readCatalog(signal: AbortSignal): Promise<CatalogTable[]> {
    const reports = await this.#node(signal)
      .ask('tables', { database: this.#first })
      .catch(() => [])
    const isOfFiles = reports.some(({ files }) => files.length > 0)
    return isOfFiles
      ? catalogOf(reports)
      : await readCatalog(await this.session.client(signal), this.#first, signal)
  }

  async #showTables(name: string, signal: AbortSignal): Promise<void> {
    const { stdout } = this.#context
    const tables = await this.#readCatalog(signal)
    if (name === '') return await stdout.write(tablesText(tables, stdout))
    const table = tableNamed(tables, name)
    if (table.columns.length > 0) return await stdout.write(columnsText(table.columns, stdout))
    // The node reads the files of this table, and no others.
    const { timeoutMs } = this.#options
    const database = this.#first
    const client = await this.session.client(signal)
    const sql = `SELECT * FROM ${table.name} LIMIT 0`
    const result = await client.query(sql, { database, timeoutMs, signal })
    for await (const { rowCount } of result) if (rowCount > 0) break
    await stdout.write(columnsText(result.columns, stdout))
  }

  /** A node without healthy peers would give the same warning with each statement. */
  #newNotice(route: RouteReport | null): string {
    const isOverloaded = route?.decision === 'local-overloaded' && route.failedAttempts.length === 0
    const isKnown = isOverloaded && this.#isOverloadReported
    this.#isOverloadReported = isOverloaded
    return isKnown ? '' : routeNotice(route, this.#context.stderr)
  }

  async #query(sql: string, signal: AbortSignal): Promise<void> {
    const { stdout, stderr, nowMs } = this.#context
    const { format, isInteractive } = this.#options
    const progress = new Progress(this.#context, () => readingText(this.#node(signal), this.#first))
    const startedMs = nowMs()
    try {
      const answer = await this.session.run(sql, signal)
      if (typeof answer === 'string') {
        await progress.end()
        return isInteractive ? await stderr.write(`${answer}\n`) : undefined
      }
      const { result, route } = answer
      await progress.pause()
      await stderr.write(this.#newNotice(route))
      const limit = new RowLimit(this.#rowsMax, isSurelyRead(sql))
      const write = await loadWriter(format)
      const limited = withBatches(result, limit.apply(progress.follow(result)))
      const losses: string[] = []
      const cut = await write(limited, stdout, (loss) => losses.push(loss))
      await progress.end()
      if (result.warnings.length > 0) await stderr.write(warningsText(result.warnings, stderr))
      for (const loss of losses) await stderr.write(`warning: ${loss}\n`)
      if (cut > 0) await stderr.write(`${cutValuesText(cut)}\n`)
      if (isInteractive || this.#isTiming)
        await stderr.write(`${limit.text()}${this.#timingText(answer, nowMs() - startedMs)}\n`)
      if (!isSurelyRead(sql)) this.catalog.invalidate()
    } finally {
      await progress.end()
    }
  }

  #timingText({ result }: Answer, totalMs: number): string {
    if (!this.#isTiming) return ''
    const trailer = result.trailer()
    const engine =
      trailer === null ? '' : `, ${formatDuration(trailer.engineMs)} of it in the engine`
    const where = result.route === null ? '' : `, on ${result.route.executedBy.name}`
    return `, in ${formatDuration(totalMs)}${engine}${where}`
  }

  async #report(
    error: unknown,
    { sql, line, sqlLine }: Statement,
    signal: AbortSignal,
  ): Promise<number> {
    const { stderr } = this.#context
    const known = error instanceof MeshError ? error : null
    if (signal.aborted && (known === null || known.code === 'ERR_QUERY_CANCELLED')) {
      const hint =
        this.session.transactionState === 'failed' ? ' End the transaction with ROLLBACK.' : ''
      await stderr.write(`Cancelled.${hint}\n`)
      return cancelledExitCode
    }
    // For example a closed output, which ends the shell.
    if (known === null) throw error
    const { isInteractive } = this.#options
    const { position } = known.details
    if (typeof position === 'number') {
      // Line numbers of the whole input help only if that is a file.
      const linesBefore = isInteractive ? 0 : sqlLine - 1
      await stderr.write(sqlExcerpt(`${'\n'.repeat(linesBefore)}${sql}`, linesBefore + position))
    }
    await stderr.write(`${isInteractive ? '' : `line ${line}: `}${errorText(error, this.#context)}`)
    return errorExitCode(error)
  }

  #node(signal: AbortSignal): LocalNode {
    return new LocalNode(this.#context, this.#options.dataDir, signal)
  }
}
