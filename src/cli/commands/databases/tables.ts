/** `rdb db:tables`: the tables of a database, and the notices about their files. */
import type { Command } from 'commander'
import type { Client } from '../../../client/types.ts'
import { MeshError } from '../../../base/errors.ts'
import { didYouMean } from '../../../base/options/suggestion.ts'
import type { TableReport } from '../../../engines/file-tables.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { tableText, tablesText } from './tables-text.ts'
import { Progress, readingText } from '../../query/progress.ts'
import { readTables } from '../../shell/catalog.ts'

/** Effectively no limit, because large files can take very long to read. Ctrl-C ends the wait. */
const timeoutMs = 24 * 3_600_000

export function configureTables(command: Command, context: CliContext): void {
  command
    .argument('[database]', 'name of the database; not needed if there is only one')
    .argument('[table]', 'one table, with its columns, its files and all its notices')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes:
      'Files that no query has needed yet are read first. Notices name skipped lines and ambiguous columns, each with the setting that resolves it.',
    examples: [
      'rdb db:tables shop',
      'rdb db:tables shop orders',
      "rdb db:tables shop --json | jq '.[] | select(.notices != []).name'",
    ],
    run: async (node, flags: ViewFlags, named?: string, name?: string) => {
      const database = await node.databaseOf(named)
      const all = await readReports(node, context, database)
      const reports = name === undefined ? all : [findReport(all, { database, name })]
      await context.stdout.write(
        flags.json === true
          ? jsonText(reports)
          : name === undefined
            ? tablesText(reports, context.stdout)
            : reports.map((report) => tableText(report, context.stdout)).join(''),
      )
    },
  })
}

/** @throws MeshError ERR_OPTION_INVALID when there is no such table */
function findReport(
  reports: readonly TableReport[],
  { database, name }: { readonly database: string; readonly name: string },
): TableReport {
  const found =
    reports.find((report) => report.name === name) ??
    reports.find((report) => report.name.toLowerCase() === name.toLowerCase())
  if (found !== undefined) return found
  const names = reports.map((report) => report.name)
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `${database} has no table ${name}${didYouMean(name, names)}`,
    { nextStep: `Run rdb db:tables ${database} for its tables.` },
  )
}

/** Makes the node read the files that no query has needed yet. */
export async function readReports(
  node: LocalNode,
  context: CliContext,
  database: string,
): Promise<readonly TableReport[]> {
  const ask = async (): Promise<readonly TableReport[]> => await node.ask('tables', { database })
  let reports: readonly TableReport[] = []
  let isServedHere: boolean
  try {
    reports = await ask()
    const { listedServers } = await node.ask('status')
    isServedHere = !listedServers.some((server) => server.database === database)
  } catch (error) {
    if (!(error instanceof MeshError && error.code === 'ERR_NOT_SERVING')) throw error
    isServedHere = false
    await context.stderr.write(
      `Another node answers: ${error.message}. For files and notices: ${error.nextStep}\n`,
    )
  }
  if (reports.length > 0 && reports.every(isRead)) return reports
  const { dataDir, signal } = node
  const client = await (await context.modules.client()).connect({ dataDir, signal })
  const progress = new Progress(context, () => readingText(node, database))
  try {
    const catalog = await queryCatalog(client, {
      database,
      signal,
      timeoutMs,
      ...(isServedHere ? { route: { localOnly: true } } : {}),
    })
    return reports.length > 0 ? await ask() : catalog
  } finally {
    await progress.end()
    await client.close()
  }
}

/** Reports whether the files were read. A table evicted from the cache keeps its columns. */
function isRead({ state, columns }: TableReport): boolean {
  return state === 'ready' || state === 'failed' || (state === 'unread' && columns.length > 0)
}

/** Queries the catalog with SQL, which also makes the engine read its files. */
async function queryCatalog(
  client: Client,
  options: Parameters<typeof readTables>[1],
): Promise<TableReport[]> {
  const tables = await readTables(client, options)
  return tables.map(({ schema, name, columns }) => ({
    name: schema === null ? name : `${schema}.${name}`,
    state: 'ready',
    progress: 1,
    columns,
    rows: null,
    files: [],
    encodings: [],
    notices: [],
    error: null,
    digest: null,
  }))
}
