/** `rdb backup`: writes everything that a node cannot recreate to one file. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { fieldsOf } from '../../../base/json-fields.ts'
import { path } from '../../../base/options/forms.ts'
import { softwareVersion } from '../../../base/version.ts'
import type { BackupOptions } from '../../../node/backup/backup.ts'
import { loadNodeConfiguration } from '../../../node/config/options.ts'
import { OPTION_TABLE } from '../../../node/config/table.ts'
import { readStartFile } from '../../../node/restarts/start-file.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { counted, formatBytes, listed } from '../../output/format.ts'
import { startFlagsOf } from '../node/start.ts'

interface Flags extends ViewFlags {
  readonly history: boolean
}

export function configureBackup(command: Command, context: CliContext): void {
  command
    .argument('<file>', 'the tar archive to write; replaces an earlier backup of this node')
    .option('--no-history', 'leave out the recorded measurements, events and slow queries')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `Saves identity, keys, users, tokens, peer lists, settings and history, whether the node runs or not. The databases are not in it. Keep the file as secret as the cluster key.`,
    examples: [
      'rdb backup db1.tar',
      'rdb backup db1.tar --no-history --data-dir /var/lib/reedbase',
    ],
    run: async ({ dataDir, signal }, flags: Flags, file: string) => {
      const { stdout, stderr } = context
      const { writeBackup } = await import('../../../node/backup/backup.ts')
      const view = await writeBackup({
        ...(await configuredIn(dataDir, context)),
        dataDir,
        file: resolve(context.cwd, file),
        withHistory: flags.history,
        version: softwareVersion,
        wallMs: context.wallMs(),
        signal,
      })
      const { files, sizeBytes, outsideFiles, unknownFiles } = view
      await stdout.write(
        flags.json === true
          ? jsonText(view)
          : `Saved ${counted(files.length, 'file')} of ${dataDir} in ${view.file} (${formatBytes(sizeBytes)}).\n`,
      )
      if (outsideFiles.length > 0)
        await stderr.write(
          `note: The node also needs these files, which are not in the backup: ${outsideFiles.join(', ')}\n`,
        )
      for (const { database, folder, isPrimary } of view.fetchedCopies)
        await stderr.write(
          isPrimary
            ? `warning: ${folder} holds the primary of ${database}, which is not in the backup. Save it with rdb db:export ${database} FILE.\n`
            : `note: The fetched files of ${database} are left out. A restored node fetches them again.\n`,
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

/** Reads the options of the last start. Invalid options do not prevent a backup. */
async function configuredIn(
  dataDir: string,
  { cwd, stderr }: CliContext,
): Promise<Pick<BackupOptions, 'optionFiles' | 'cluster'>> {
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
    return { optionFiles, cluster: options.cluster }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    await stderr.write(
      `note: Files that the options name, such as certificates, are not in the backup: ${error.message}\n`,
    )
    return { optionFiles: [], cluster: null }
  }
}
