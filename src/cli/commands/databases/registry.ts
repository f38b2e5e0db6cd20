/** `rdb db:create`, `db:register` and `db:unregister`: which databases the local node serves. */
import { basename, resolve } from 'node:path'
import { Option, type Command } from 'commander'
import { isUrl } from '../../../engines/postgres/connections/connection-target.ts'
import { formatOf } from '../../../engines/files/tables/table-files.ts'
import { STRATEGY_NAMES } from '../../../query-protocol/core/strategy-names.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { MeshError } from '../../../base/errors.ts'
import type { DatabaseFields } from '../../../node/mesh-settings/database-settings.ts'
import { maskPasswords, readNumber } from '../../../base/options/values.ts'
import type {
  DatabaseEntry,
  RegistryProgress,
  RegistryView,
} from '../../../node/databases/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import { changeDatabaseEverywhere, refuseWithEverywhere } from '../settings/everywhere.ts'
import { thresholdFlag } from '../../flag-values.ts'
import { counted } from '../../output/format.ts'
import { roleWord } from '../../output/state-text.ts'
import { warnOfUrl } from '../../output/start-warnings.ts'
import { changedSettingExitCode, changedSettingText } from '../settings/settings-text.ts'
import { archiveUrl } from '../../../databases/archive/options.ts'

export interface RegistryFlags extends ViewFlags {
  readonly save: boolean
  readonly config?: string
  readonly everywhere?: true
}

interface PrimaryFlags {
  readonly failover?: string
  readonly sync?: string
  readonly withoutFollower?: string
  readonly archive?: string
  readonly keep?: string
}

interface RegisterFlags extends RegistryFlags, PrimaryFlags {
  readonly role?: string
  readonly writers?: string
  readonly threads?: string
  readonly memory?: string
  readonly strategy?: string
  readonly cpuThreshold?: string
  readonly memoryThreshold?: string
}

const KEEP_OPTION = [
  '--keep <duration>',
  'keep earlier states of this DuckDB primary for this long, such as 24h',
] as const
const ARCHIVE_OPTION = [
  '--archive <url>',
  'send the changes of this DuckDB primary to a folder or to s3://bucket/prefix',
] as const

export function configureCreate(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'name of the new database')
    .argument('[path]', 'its .duckdb file (default: in the folder databases of the data folder)')
    .option(...KEEP_OPTION)
    .option(...ARCHIVE_OPTION)
  addTakeoverOptions(command)
  viewCommand(command, context, {
    notes: `The running node makes the file, serves it as primary, and adds it to its configuration file. It never overwrites a file, and refuses a name that the mesh has already. rdb backup saves a file in the data folder, and rdb db:unregister does not delete it.`,
    examples: ['rdb db:create shop', 'rdb db:create shop /srv/shop.duckdb'],
    look: async (
      node,
      flags: ViewFlags & PrimaryFlags,
      name: string,
      given: string | undefined,
    ) => {
      const path = given === undefined ? null : resolve(context.cwd, given)
      const settings = primarySettingsOf(flags, context.cwd)
      return await untilDone(node.stream('database-create', { name, path, settings }), context)
    },
    text: (view) => `${registeredText(view)}${savedText(view, context.stdout)}`,
  })
}

export function configureRegister(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'name of the database, the same on every node that serves a copy')
    .argument(
      '<path>',
      'a .duckdb file, a folder of data files (CSV, JSON, Excel, Parquet), one such file, or a postgres:// URL without a password; with ?servers=all it lists a primary and its replicas',
    )
    .addOption(
      new Option(
        '--role <role>',
        'a primary takes writes (default replica; PostgreSQL servers report their own role)',
      ).choices(['primary', 'replica']),
    )
    .addOption(
      new Option(
        '--writers <which>',
        'all: every PostgreSQL server takes writes, as under pglogical (default one)',
      ).choices(['one', 'all']),
    )
    .option(...KEEP_OPTION)
    .option(...ARCHIVE_OPTION)
    .option('--threads <n>', 'threads of its engine')
    .option('--memory <size>', 'memory of its engine, such as 1GB')
    .addOption(
      new Option('--strategy <name>', "how a peer is chosen (default: the node's)").choices(
        STRATEGY_NAMES,
      ),
    )
  addTakeoverOptions(command)
  addThresholdOptions(command)
  addFileOptions(command, 'let every node serve the database from this path')
  viewCommand(command, context, {
    notes: `The running node opens the database and announces it without a restart, then adds it to its configuration file. If no node is running, only the file changes. If the database cannot be opened, nothing changes. With --everywhere, all nodes agree on it; a node where the path does not exist reports that and serves the rest.`,
    examples: [
      'rdb db:register users_prod ./data/users_prod',
      'rdb db:register users_prod /srv/users.duckdb --role primary',
      'rdb db:register orders postgres://app@db1.example.net/orders',
      "rdb db:register shop 'postgres://app@db1,db2,db3/shop?servers=all'",
      'rdb db:register scratch ./scratch --no-save',
      'rdb db:register flights /srv/flights --everywhere',
    ],
    look: async (node, flags: RegisterFlags, name: string, path: string) => {
      const entry = entryOf(path, flags, context.cwd)
      await warnOfUrl(name, path, context)
      const { save, config } = flags
      if (flags.everywhere === true) {
        refuseWithEverywhere({ '--no-save': !save, '--config': config !== undefined })
        const edit = (fields: DatabaseFields): DatabaseFields => {
          if (fields['path'] !== undefined) throw alreadyServed(name, String(fields['path']))
          refuseFollowed(name, fields)
          return { ...fields, ...entry }
        }
        return await changeDatabaseEverywhere(node, name, edit, context)
      }
      return await node.onlineOrOffline(
        () => untilDone(node.stream('database-register', { name, entry, save }), context),
        async () => {
          const { registerOffline } = await import('./offline-configuration.ts')
          const { dataDir } = node
          return await registerOffline(name, entry, { dataDir, config, save }, context)
        },
      )
    },
    text: (view) =>
      'settings' in view
        ? changedSettingText(view, context.stdout)
        : `${registeredText(view)}${savedText(view, context.stdout)}`,
    exitCode: (view) => ('settings' in view ? changedSettingExitCode(view) : 0),
  })
}

export function configureUnregister(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'name of the database')
    .option('--force', 'roll back transactions that are still open after the --drain of the node')
  addFileOptions(command, 'remove a database that every node serves')
  viewCommand(command, context, {
    notes: `New queries go to other nodes. Running ones may finish within the --drain of the node, then the engine closes. The data stay where they are, also those of a followed database. If no node is running, only the configuration file changes. Ctrl-C stops the waiting, not the unregistering.`,
    examples: [
      'rdb db:unregister users_prod',
      'rdb db:unregister users_prod --force',
      'rdb db:unregister scratch --no-save',
      'rdb db:unregister flights --everywhere',
    ],
    look: async (node, flags: RegistryFlags & { readonly force?: true }, name: string) => {
      const { save, config, force = false } = flags
      if (flags.everywhere === true) {
        refuseWithEverywhere({
          '--no-save': !save,
          '--config': config !== undefined,
          '--force': force,
        })
        const edit = (fields: DatabaseFields): DatabaseFields => {
          refuseFollowed(name, fields)
          return {}
        }
        return await changeDatabaseEverywhere(node, name, edit, context)
      }
      return await node.onlineOrOffline(
        () => untilDone(node.stream('database-unregister', { name, save, force }), context),
        async () => {
          const { unregisterOffline } = await import('./offline-configuration.ts')
          return await unregisterOffline(name, { dataDir: node.dataDir, config, save }, context)
        },
      )
    },
    text: (view) =>
      'settings' in view
        ? changedSettingText(view, context.stdout)
        : `${unregisteredText(view)}${savedText(view, context.stdout, 'Removed from')}`,
  })
}

export function addTakeoverOptions(command: Command): void {
  for (const [flags, help, choices] of [
    ['--failover <mode>', 'auto: a follower takes over when this primary dies', ['auto', 'manual']],
    ['--sync <n>', "1: writes wait for a follower's disk; implied by --failover auto", ['0', '1']],
    ['--without-follower <mode>', 'what writes do while --sync 1 has none', ['continue', 'block']],
  ] as const)
    command.addOption(new Option(flags, help).choices(choices))
}

function primarySettingsOf(
  { failover, sync, withoutFollower, archive, keep }: PrimaryFlags,
  cwd: string,
): DatabaseFields {
  return {
    ...(archive !== undefined && { archive: archiveUrl.read(archive, cwd) ?? archive }),
    ...(keep !== undefined && { keep }),
    ...(failover !== undefined && { failover }),
    ...(sync !== undefined && { sync: Number(sync) }),
    ...(withoutFollower !== undefined && { withoutFollower }),
  }
}

export function addThresholdOptions(command: Command): void {
  const meaning = "above which queries go to other nodes (default: the node's)"
  command
    .option('--cpu-threshold <percent>', `CPU ${meaning}`)
    .option('--memory-threshold <percent>', `memory ${meaning}`)
}

export function alreadyServed(name: string, path: string): MeshError {
  return new MeshError(
    'ERR_DATABASE_IN_USE',
    `the whole mesh already serves ${name}, from ${path}`,
    {
      nextStep: `Choose another name, or remove the current one first: rdb db:unregister ${name} --everywhere`,
      details: { database: name },
    },
  )
}

function refuseFollowed(name: string, fields: DatabaseFields): void {
  if (fields['follow'] !== undefined)
    throw new MeshError('ERR_DATABASE_IN_USE', `the whole mesh follows ${name}`, {
      nextStep: `To end that and delete the fetched files, run rdb db:unfollow ${name} --everywhere.`,
      details: { database: name },
    })
}

export function addFileOptions(command: Command, everywhere: string): void {
  command
    .option('--everywhere', everywhere)
    .option('--no-save', 'change the running node, but not its configuration file')
    .option('--config <file>', 'configuration file, if no node is running')
}

function entryOf(path: string, flags: RegisterFlags, cwd: string): DatabaseEntry & DatabaseFields {
  const { role, writers, threads, memory, strategy } = flags
  const settings = {
    role,
    writers,
    ...primarySettingsOf(flags, cwd),
    threads: threads === undefined ? undefined : (readNumber(threads) ?? threads),
    memory,
    strategy,
    cpuThreshold: thresholdFlag('--cpu-threshold', flags.cpuThreshold) ?? undefined,
    memoryThreshold: thresholdFlag('--memory-threshold', flags.memoryThreshold) ?? undefined,
  }
  const given = Object.entries(settings).filter(
    (setting): setting is [string, string | number] => setting[1] !== undefined,
  )
  // The node resolves relative paths against its own folder, not that of the command.
  return { path: isUrl(path) ? path : resolve(cwd, path), ...Object.fromEntries(given) }
}

function registeredText({ name, node, database, otherNodes }: RegistryView): string {
  if (database === null) return `${name} is registered.\n`
  const { engine, ready, path } = database
  const others = otherNodes.length === 0 ? '' : `Also served by ${otherNodes.join(', ')}.\n`
  const servers = database.servers?.map(
    (server) => `${server.address} (${server.ready ? server.role : 'no answer'})`,
  )
  if (servers !== undefined) return `${node} serves ${name} from ${servers.join(', ')}.\n${others}`
  const isDataFile = !isUrl(path) && formatOf(basename(path)) !== null
  const alone = isDataFile ? 'To serve the files beside it too, register its folder instead.\n' : ''
  return `${node} serves ${name} (${roleWord(database)}, ${engine}${ready ? '' : ', not ready yet'}) from ${maskPasswords(path)}.\n${alone}${others}`
}

export function unregisteredText({ name, node, otherNodes, ended }: RegistryView): string {
  if (node === '') return `${name} is unregistered.\n`
  const others =
    otherNodes.length === 0 ? 'No other node serves it' : `Still served by ${otherNodes.join(', ')}`
  const cut =
    ended === 0 ? '' : `${counted(ended, 'query', 'queries')} did not finish in time and failed.\n`
  return `${node} stopped serving ${name}. ${others}.\n${cut}`
}

/** Names the changed file and adds the notes about the next start. */
export function savedText(
  {
    file,
    isSaved,
    notes,
  }: {
    readonly file: string | null
    readonly isSaved: boolean | null
    readonly notes: readonly string[]
  },
  { style }: TextOutput,
  verb = 'Saved in',
): string {
  const saved = isSaved === true && file !== null ? `${verb} ${file}.\n` : ''
  return `${saved}${notes.map((note) => `${style('yellow', 'note:')} ${note}\n`).join('')}`
}

/** Waits for a change of the registry. Reports on stderr which queries the node waits for. */
export async function untilDone(
  steps: AsyncIterable<RegistryProgress>,
  { stderr }: CliContext,
): Promise<RegistryView> {
  let reported = -1
  for await (const progress of steps) {
    if (progress.kind === 'done') return progress.view
    const { running, leftMs } = progress
    if (running !== reported)
      await stderr.write(
        `Waiting up to ${formatDuration(Math.ceil(leftMs / 1000) * 1000)} for ${counted(running, 'running query', 'running queries')}.\n`,
      )
    reported = running
  }
  throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
}
