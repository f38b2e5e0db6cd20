/** `rdb db:import`: loads data files of this host into a table of a DuckDB database. */
import { resolve } from 'node:path'
import { type Command, Option } from 'commander'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { MeshError } from '../../../base/errors.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { ImportView } from '../../import/import-files.ts'
import { addSettingOptions, settingsOfFlags } from '../../import/setting-flags.ts'
import type { LocalNode } from '../../local-node.ts'
import { addAddressOptions, type AddressFlags, connectToNode } from '../../node-client.ts'
import { counted } from '../../output/format.ts'
import { Progress } from '../../query/progress.ts'
import { warningsText } from '../../query/warnings-text.ts'

interface Flags extends ViewFlags, AddressFlags {
  readonly table?: string
  readonly append?: true
  readonly replace?: true
  readonly sheet?: string
  readonly strict?: true
}

const notes = `The files are read on this host, as a node reads data files, and their rows go to the primary in one transaction: it keeps all of them or none. Several files, or the files of a folder, become one table. Text, JSON and workbooks need room for the table in the temporary folder (TMPDIR).

--append matches columns by name, and gives the others their defaults. A value that its column would round or cut is an error.`

export function configureImport(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'name of a DuckDB database with a primary')
    .argument('<file...>', 'CSV, TSV, JSON, Excel or Parquet files of one kind, or one folder')
    .option('--table <name>', 'table or schema.table (default: the name of the file or folder)')
    .addOption(new Option('--append', 'add the rows if the table exists').conflicts('replace'))
    .option('--replace', 'replace the table if it exists, with its columns and constraints')
    .option('--sheet <name>', 'the sheet of a workbook that has several')
    .option('--strict', 'also refuse assumptions, such as a title that is left out')
  addSettingOptions(command)
  addAddressOptions(command)
  command.option('--json', 'print JSON')
  nodeCommand(command, context, {
    takesAddress: true,
    notes,
    examples: [
      'rdb db:import shop orders.csv',
      'rdb db:import shop may.csv june.csv --table orders --append',
      'rdb db:import shop book.xlsx --sheet Prices --table prices --replace',
      'rdb db:import shop export.csv --date-format %d/%m/%Y --types "{zip: VARCHAR}"',
    ],
    run: async (node, flags: Flags, database: string, paths: readonly string[]) => {
      const startedMs = context.nowMs()
      const view = await runImport(node, flags, { database, paths }, context)
      const time = formatDuration(context.nowMs() - startedMs)
      await context.stdout.write(
        flags.json === true
          ? jsonText(view)
          : `Imported ${counted(view.rows, 'row')} into ${view.table} of ${database} in ${time}.\n`,
      )
      if (view.notices.length > 0)
        await context.stderr.write(warningsText(view.notices, context.stderr, 'notice:'))
    },
  })
}

async function runImport(
  { dataDir, signal }: LocalNode,
  flags: Flags,
  { database, paths }: { readonly database: string; readonly paths: readonly string[] },
  context: CliContext,
): Promise<ImportView> {
  const settings = { ...settingsOfFlags(flags), ...(flags.strict && { strict: true }) }
  if (flags.table === '' || (flags.table === undefined && paths.length > 1))
    throw new MeshError('ERR_OPTION_INVALID', 'the table for these files has no name', {
      nextStep: 'Name it with --table.',
    })
  const mode = flags.append === true ? 'append' : flags.replace === true ? 'replace' : 'create'
  const client = await connectToNode(flags, { dataDir, signal }, context)
  const progress = new Progress(context, () => Promise.resolve('reading the files'))
  try {
    const { findSourceFiles } = await import('../../import/source-files.ts')
    const { importFiles } = await import('../../import/import-files.ts')
    const absolute = paths.map((path) => resolve(context.cwd, path))
    const files = await findSourceFiles(absolute, flags.sheet)
    return await importFiles(client, {
      files,
      settings,
      target: { database, table: flags.table ?? files.table.table, mode },
      signal,
      onRead: async ({ doubts, rows }) => {
        progress.expect(rows)
        await progress.pause()
        // The error names the first.
        await context.stderr.write(warningsText(doubts.slice(1), context.stderr, 'doubt:'))
      },
      onLoaded: (rows) => {
        progress.countRows(rows)
      },
    })
  } catch (error) {
    await progress.end()
    const isOpen = error instanceof MeshError && error.code === 'ERR_QUERY_AMBIGUOUS'
    if (signal.aborted)
      await context.stderr.write(
        isOpen
          ? 'Cancelled during the commit. Check whether the table has the rows.\n'
          : 'Import cancelled: nothing was written.\n',
      )
    throw error
  } finally {
    await progress.end()
    await client.close()
  }
}
