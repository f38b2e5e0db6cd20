/** `rdb restore`: fills a data folder from a backup, and says how to start the node. */
import { existsSync, realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Command } from 'commander'
import type { RestoreView } from '../../../node/backup/restore.ts'
import { readStartFile } from '../../../node/restarts/start-file.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { counted } from '../../output/format.ts'
import { shellWord } from '../../output/shell-word.ts'
import { configuredIn } from './backup.ts'

interface Flags extends ViewFlags {
  readonly force?: true
  readonly databases: boolean
}

const voteNotes: Readonly<Record<RestoreView['vote'], string | null>> = {
  none: null,
  'one-of-several':
    'The node returns to its coordination group as a new voter. If most voters are lost for good, see rdb coordination:recover --help.',
  'only-voter':
    'The node was the only voter of its coordination group. If rdb leader shows none after the start, run rdb coordination:recover --lose-what-others-agreed, then rdb coordination:raise-tokens.',
}

export function configureRestore(command: Command, context: CliContext): void {
  command
    .argument('<file>', 'a file that rdb backup wrote')
    .option('--force', 'replace the node that the folder has; its files are moved aside')
    .option('--no-databases', 'leave the databases of the folder as they are, and restore none')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    isOwnFolder: true,
    notes: `Checks the whole backup before it changes the data folder, and prints the command that starts the node. Stop the original node first: two nodes must not run with one identity.`,
    examples: ['rdb restore db1.tar', 'rdb restore db1.tar --data-dir /var/lib/reedbase'],
    run: async ({ dataDir, signal }, { force, databases, json }: Flags, file: string) => {
      const { stdout, stderr } = context
      const { restoreBackup } = await import('../../../node/backup/restore.ts')
      const { findOriginal } = await import('../../../node/backup/original-node.ts')
      const restored = await restoreBackup({
        dataDir,
        file: resolve(context.cwd, file),
        replaces: force === true,
        withDatabases: databases,
        wallMs: context.wallMs(),
        signal,
      })
      const originalAt = await findOriginal(restored, signal)
      const { start, withheld } = await startOf(restored.dataDir, context.cwd)
      const { files, createdWallMs, replacedDir, outsideFiles, vote } = restored
      await stdout.write(
        json === true
          ? jsonText({ ...restored, originalAt, start, withheld })
          : `Restored ${counted(files.length, 'file')} of ${new Date(createdWallMs).toISOString()} into ${restored.dataDir}.\nStart the node with: ${start}\n`,
      )
      if (originalAt !== null)
        await stderr.write(
          `warning: The original node still runs at ${originalAt}. Stop it before you start this one: both have the same identity.\n`,
        )
      for (const { file: saved, message } of restored.gaps ?? [])
        if (saved === null) await stderr.write(`note: ${message}\n`)
        else if (restored.databases.includes(saved)) await stderr.write(`warning: ${message}\n`)
      const isReplaced = (name: string): boolean =>
        replacedDir !== null && existsSync(join(replacedDir, name))
      const replaced = restored.databases.filter(isReplaced)
      const left = restored.databases.length === 0 ? [] : await leftBehind(restored, context)
      const missing = outsideFiles.filter((path) => !existsSync(path))
      const notes = [
        replacedDir === null ? null : `The earlier files are in ${replacedDir}.`,
        replaced.length === 0
          ? null
          : `These databases are back at the time of the backup: ${replaced.join(', ')}`,
        ...restored.replacedPrimaries.map(
          (database) =>
            `This node was the primary of ${database}, but not at the time of the backup. Its file with the latest writes is now in ${join(replacedDir ?? '', 'copies', database, 'primary')}.`,
        ),
        ...Object.entries(restored.outsideDatabases ?? {}).map(([path, name]) =>
          restored.databases.includes(name)
            ? `${path} is restored as ${join(restored.dataDir, name)}.`
            : databases
              ? `${path} is still there, and stays in use. To go back to the time of the backup, move it away and restore again.`
              : null,
        ),
        left.length === 0
          ? null
          : `The settings still name these files of the original folder. Correct them before the start: ${left.join(', ')}`,
        missing.length === 0 ? null : `The node also needs these files: ${missing.join(', ')}`,
        withheld.length === 0
          ? null
          : `Set again, because secrets among the flags are not saved: ${withheld.join(', ')}`,
        voteNotes[vote],
      ]
      for (const note of notes) if (note !== null) await stderr.write(`note: ${note}\n`)
    },
  })
}

/** Returns the restored databases configured at their old place, as by an outside file. */
async function leftBehind(
  { dataDir, databases, origins = {} }: RestoreView,
  context: CliContext,
): Promise<string[]> {
  const { databasePaths } = await configuredIn(dataDir, context)
  const realOf = (path: string): string => (existsSync(path) ? realpathSync(path) : path)
  return databasePaths.filter(
    (path) =>
      databases.includes(origins[path] ?? '') &&
      realOf(path) !== realOf(join(dataDir, origins[path] ?? '')),
  )
}

/** Returns the command line of the last start, for the restored folder. */
async function startOf(
  dataDir: string,
  cwd: string,
): Promise<{ readonly start: string; readonly withheld: readonly string[] }> {
  const last = await readStartFile(dataDir)
  const named = last?.args.find((arg) => arg.startsWith('--data-dir='))?.slice('--data-dir='.length)
  const earlierDir = named ?? last?.env['REEDBASE_DATA_DIR']
  // Files in the data folder, such as a certificate, have moved with it.
  // The restore has corrected some paths already, and the new folder may lie within the old one.
  const isMoved = (text: string): boolean =>
    dataDir.startsWith(`${earlierDir}/`) && text.includes(`=${dataDir}/`)
  const moved = (text: string): string =>
    earlierDir === undefined || isMoved(text)
      ? text
      : text.replace(`=${earlierDir}/`, () => `=${dataDir}/`)
  const variables = Object.entries(last?.env ?? {})
    .filter(([name]) => name !== 'REEDBASE_DATA_DIR')
    .map(([name, value]) => `${shellWord(name)}=${shellWord(moved(`=${value}`).slice(1))}`)
  const args = (last?.args ?? []).filter((arg) => !arg.startsWith('--data-dir=')).map(moved)
  // Relative paths among the options start from the working directory of the last start.
  const isElsewhere = last !== null && last.cwd !== cwd && existsSync(last.cwd)
  const words = [
    ...(isElsewhere ? ['cd', shellWord(last.cwd), '&&'] : []),
    ...variables,
    ...['rdb', 'start', ...args, `--data-dir=${dataDir}`].map(shellWord),
  ]
  return { start: words.join(' '), withheld: last?.withheld ?? [] }
}
