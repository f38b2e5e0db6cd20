/** `rdb backup`: writes everything that a node cannot recreate to one file. */
import { existsSync } from 'node:fs'
import { isAbsolute, resolve } from 'node:path'
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { isDataFolderLocked } from '../../../base/files/data-folder.ts'
import { fieldsOf } from '../../../base/json-fields.ts'
import { path } from '../../../base/options/forms.ts'
import { softwareVersion } from '../../../base/version.ts'
import { inodeAt } from '../../../engines/duckdb/file/file-owners.ts'
import type { BackupOptions } from '../../../node/backup/backup.ts'
import type { KnownDatabase } from '../../../node/backup/database-gaps.ts'
import { loadNodeConfiguration } from '../../../node/config/options.ts'
import { OPTION_TABLE } from '../../../node/config/table.ts'
import { readStartFile } from '../../../node/restarts/start-file.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted, formatBytes, listed } from '../../output/format.ts'
import { startFlagsOf } from '../node/start.ts'

interface Flags extends ViewFlags {
  readonly history: boolean
  readonly databases: boolean
}

export function configureBackup(command: Command, context: CliContext): void {
  command
    .argument('<file>', 'the tar archive to write; replaces an earlier backup of this node')
    .option('--no-history', 'leave out the recorded measurements, events and slow queries')
    .option('--no-databases', 'leave out the DuckDB databases')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `Saves identity, keys, users, tokens, peer lists, settings, history, every DuckDB primary and the other DuckDB files in the data folder, whether the node runs or not. It fails if it cannot save a primary. It names each other database that it lacks, or that is stale because its writes have moved. Keep the file as secret as the cluster key.`,
    examples: [
      'rdb backup db1.tar',
      'rdb backup db1.tar --no-history --data-dir /var/lib/reedbase',
    ],
    run: async (node, flags: Flags, file: string) => {
      const { dataDir, signal } = node
      const { stdout, stderr } = context
      const { writeBackup } = await import('../../../node/backup/backup.ts')
      const configured = await configuredIn(dataDir, context)
      const served = await servedBy(node, configured.knownDatabases, context)
      // Only the node knows the databases that were registered without being saved.
      if (served === null && flags.databases && (await isDataFolderLocked(dataDir)))
        throw new MeshError(
          'ERR_BACKUP_FILE',
          `the node on ${dataDir} does not say which databases it serves`,
          {
            nextStep:
              'Run the command again when it answers or has stopped, or pass --no-databases.',
          },
        )
      if (served === null && configured.problem !== null && flags.databases)
        throw new MeshError(
          'ERR_BACKUP_FILE',
          `the node's databases are unknown, because its options are invalid: ${configured.problem}`,
          { nextStep: 'Correct the options, or pass --no-databases.' },
        )
      const view = await writeBackup({
        ...configured,
        knownDatabases: served ?? configured.knownDatabases,
        dataDir,
        file: resolve(context.cwd, file),
        withHistory: flags.history,
        withDatabases: flags.databases,
        exportServed: (from, to) => exportServed(node, from, to),
        version: softwareVersion,
        wallMs: context.wallMs(),
        signal,
      })
      const { files, sizeBytes, outsideFiles, unknownFiles, databases = [], gaps = [] } = view
      const marked = databases.map((name) => {
        const gap = gaps.find((one) => one.file === name)
        return gap === undefined ? name : `${name} (${gap.kind})`
      })
      const saved = databases.length === 0 ? '' : `Its databases: ${listed(marked, 10)}\n`
      await stdout.write(
        flags.json === true
          ? jsonText(view)
          : `Saved ${counted(files.length, 'file')} of ${dataDir} in ${view.file} (${formatBytes(sizeBytes)}).\n${saved}`,
      )
      if (outsideFiles.length > 0)
        await stderr.write(
          `note: The node also needs these files, which are not in the backup: ${outsideFiles.join(', ')}\n`,
        )
      for (const { database, kind, message } of gaps)
        await stderr.write(
          kind === 'followed'
            ? `note: ${message}\n`
            : `warning: ${message} Save the current data with rdb db:export ${database} FILE.\n`,
        )
      for (const path of view.unmergedFiles)
        await stderr.write(`warning: ${path} has unmerged commits, and is not in the backup.\n`)
      if (unknownFiles.length > 0)
        await stderr.write(
          `note: Left out, because the node did not write them: ${listed(unknownFiles, 10)}\n`,
        )
    },
  })
}

/** Adds what the running node knows. Returns null if no node answers. */
async function servedBy(
  node: LocalNode,
  configured: readonly KnownDatabase[],
  { stderr }: CliContext,
): Promise<readonly KnownDatabase[] | null> {
  try {
    const [status, views] = await Promise.all([node.ask('status'), node.ask('databases')])
    const served = status.databases.map(({ name, role, replication }): KnownDatabase => {
      // A follower reports the folder of its fetched files, also if it has a file of its own.
      const named = replication?.part === 'follower' ? configured : views
      const location = named.find((one) => one.name === name)?.path ?? ''
      return {
        name,
        path: isAbsolute(location) ? location : null,
        isPrimary: role === 'primary' || replication?.part === 'source',
        ...(replication?.part === 'source' && { isInUse: replication.activity === 'serving' }),
      }
    })
    return [...served, ...configured.filter(({ name }) => !served.some((one) => one.name === name))]
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    if (error.code !== 'ERR_NO_NODE')
      await stderr.write(
        `note: The node does not say which databases it serves: ${error.message}\n`,
      )
    return null
  }
}

/** @throws MeshError ERR_BACKUP_FILE if the node does not serve the file; as `rdb db:export` */
async function exportServed(node: LocalNode, from: string, to: string): Promise<void> {
  const inode = await inodeAt(from)
  const served = await node.onlineOrOffline(
    () => node.ask('databases'),
    () => Promise.resolve([]),
  )
  for (const { name, path } of served) {
    if (path === null || (await inodeAt(path)) !== inode) continue
    for await (const step of node.stream('database-export', {
      database: name,
      path: to,
      isLocal: true,
      withDeleted: true,
    }))
      if (step.kind === 'done') return
    throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
  }
  throw new MeshError('ERR_BACKUP_FILE', `another program keeps writing ${from}`, {
    nextStep: 'Stop that program, or leave the databases out with --no-databases.',
  })
}

/** Reads the options of the last start. `problem` says why they are invalid. */
export async function configuredIn(
  dataDir: string,
  { cwd, stderr }: CliContext,
): Promise<
  Pick<
    BackupOptions,
    'optionFiles' | 'databasePaths' | 'knownDatabases' | 'configPath' | 'cluster'
  > & { readonly problem: string | null }
> {
  try {
    const last = await readStartFile(dataDir)
    const { file, options } = loadNodeConfiguration({
      flags: { ...startFlagsOf(last?.args ?? [], 'the last start'), dataDir },
      env: last?.env ?? {},
      cwd: last?.cwd ?? cwd,
    })
    const named = OPTION_TABLE.filter(({ form, key }) => form === path && key !== 'dataDir')
      .map(({ key, field = key }) =>
        field.split('.').reduce<unknown>((at, part) => fieldsOf(at)[part], options),
      )
      .filter((value) => typeof value === 'string')
    const optionFiles = [...new Set([file, ...named])].filter((one) => existsSync(one))
    const databasePaths = options.databases
      .map((database) => database.path)
      .filter((one) => isAbsolute(one))
    const knownDatabases = options.databases
      .filter((one) => isAbsolute(one.path))
      .map((one) => ({ name: one.name, path: one.path, isPrimary: one.role === 'primary' }))
    return {
      optionFiles,
      databasePaths,
      knownDatabases,
      configPath: file,
      cluster: options.cluster,
      problem: null,
    }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    await stderr.write(
      `note: Files that the options name, such as certificates, are not in the backup: ${error.message}\n`,
    )
    return {
      optionFiles: [],
      databasePaths: [],
      knownDatabases: [],
      configPath: null,
      cluster: null,
      problem: error.message,
    }
  }
}
