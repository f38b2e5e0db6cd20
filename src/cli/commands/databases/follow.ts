/** `rdb db:follow` and `db:unfollow`: the databases of which the local node keeps an equal copy. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { readNumber } from '../../../base/options/values.ts'
import { fetchedCopyOf } from '../../../databases/replication/copy-folders.ts'
import type { DatabaseEntry, RegistryView } from '../../../node/databases/views.ts'
import {
  type DatabaseFields,
  ROUTING_FIELDS,
} from '../../../node/mesh-settings/database-settings.ts'
import type { MeshSettingsView } from '../../../node/mesh-settings/views.ts'
import { viewCommand } from '../../command.ts'
import { type CliContext, Exit, type TextOutput } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { addWhenOption, untilQuietHour, type WhenFlags } from '../../quiet-hour.ts'
import { changeDatabaseEverywhere, refuseWithEverywhere } from '../settings/everywhere.ts'
import { changedSettingExitCode, changedSettingText } from '../settings/settings-text.ts'
import { showFetching } from './fetch-progress.ts'
import {
  addFileOptions,
  alreadyServed,
  type RegistryFlags,
  savedText,
  unregisteredText,
  untilDone,
} from './registry.ts'

/** Settings of the database that are flags, too. */
const SETTING_FLAGS = {
  bandwidth: ['<size>', 'limit for fetching, in bytes a second, such as 10MB'],
  keep: ['<duration>', 'keep earlier states for this long, such as 24h'],
  keepSize: ['<size>', 'disk space for them (default: three times the database)'],
  threads: ['<n>', 'threads of its engine'],
  memory: ['<size>', 'memory of its engine, such as 1GB'],
} as const

interface FollowFlags
  extends RegistryFlags, WhenFlags, Partial<Record<keyof typeof SETTING_FLAGS, string>> {
  readonly wait: boolean
  readonly reset?: true
}

export function configureFollow(command: Command, context: CliContext): void {
  command.argument('<database>', 'a DuckDB database or data files that another node serves')
  for (const [key, [value, help]] of Object.entries(SETTING_FLAGS))
    command.option(`--${key.replace('Size', '-size')} ${value}`, help)
  command
    .option('--reset', "discard this copy's data for whatever the source has now")
    .option('--no-wait', 'return at once, while the node fetches the database')
  addWhenOption(command)
  addFileOptions(command, 'let every node follow it that has no files of its own for it')
  viewCommand(command, context, {
    notes: `The node fetches the database into its data folder, serves it once it is whole, and keeps it equal. The command saves that in the configuration file, and shows the progress; Ctrl-C ends only the waiting. Run it again to wait again, or to change a setting. If no node is running, only the file changes. With --everywhere, --keep applies at the primary too, and the command does not wait for the copies: rdb db:nodes shows them.\nWith --when quiet, this command first waits for the quietest hour of the nodes that serve the database. Until then, Ctrl-C or closing the terminal starts nothing.`,
    examples: [
      'rdb db:follow sales',
      'rdb db:follow sales --bandwidth 10MB --no-wait',
      'rdb db:follow sales --when quiet',
      'rdb db:follow sales --everywhere',
      'rdb db:follow sales --reset',
    ],
    look: async (node, flags: FollowFlags, name: string) => {
      const { save, config, reset = false } = flags
      const settings = settingsOf(flags)
      if (flags.everywhere === true)
        refuseWithEverywhere({
          '--no-save': !save,
          '--config': config !== undefined,
          '--reset': reset,
        })
      if (flags.when === 'quiet') {
        // Refuse wrong settings before the wait. An earlier command may have set `keep`.
        const { parseNodeOptions } = await import('../../../node/config/options.ts')
        parseNodeOptions({ databases: { [name]: { follow: true, keep: '24h', ...settings } } }, '/')
        await untilQuietHour(node, { nodes: null, database: name }, context)
      }
      if (flags.everywhere === true) {
        const edit = (fields: DatabaseFields): DatabaseFields => {
          if (fields['path'] !== undefined) throw alreadyServed(name, String(fields['path']))
          return { follow: 'true', ...fields, ...settings }
        }
        return await changeDatabaseEverywhere(node, name, edit, context)
      }
      const view = await node.onlineOrOffline(
        () => untilDone(node.stream('database-follow', { name, settings, save, reset }), context),
        async () => {
          if (reset)
            throw new MeshError('ERR_NO_NODE', `no node is running on ${node.dataDir}`, {
              nextStep: 'Start the node first: --reset needs its source.',
            })
          const { registerOffline } = await import('./offline-configuration.ts')
          const offline = { dataDir: node.dataDir, config, save }
          return await registerOffline(name, { follow: true, ...settings }, offline, context)
        },
      )
      return flags.wait && view.database !== null ? await served(node, view, context) : view
    },
    text: (view) =>
      'settings' in view
        ? everywhereText(view, context.stdout)
        : `${followedText(view)}${savedText(view, context.stdout)}`,
    exitCode: (view) => ('settings' in view ? changedSettingExitCode(view) : 0),
  })
}

export function configureUnfollow(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'name of the database')
    .option('--force', 'delete the files even if no other node has their data; end transactions')
  addFileOptions(command, 'stop all nodes that follow it because of db:follow --everywhere')
  viewCommand(command, context, {
    notes: `The node stops serving the database as with rdb db:unregister, and deletes the files that it has fetched, with the earlier states that it keeps. It refuses while this copy is the primary, or its source is not up. With --no-save, or if no node is running, the files stay.`,
    examples: ['rdb db:unfollow sales', 'rdb db:unfollow sales --everywhere'],
    look: async (node, flags: RegistryFlags & { readonly force?: true }, name: string) => {
      const { save, config, force = false } = flags
      if (flags.everywhere === true) {
        refuseWithEverywhere({
          '--no-save': !save,
          '--config': config !== undefined,
          '--force': force,
        })
        const edit = (fields: DatabaseFields): DatabaseFields => withoutFollow(name, fields)
        return await changeDatabaseEverywhere(node, name, edit, context)
      }
      return await node.onlineOrOffline(
        () => untilDone(node.stream('database-unfollow', { name, save, force }), context),
        async () => {
          const { unregisterOffline } = await import('./offline-configuration.ts')
          const offline = { dataDir: node.dataDir, config, save, isFollowed: true }
          const view = await unregisterOffline(name, offline, context)
          const copy = fetchedCopyOf(node.dataDir, name)
          const note = `The fetched files stay in ${copy?.folder}. Run the command again when the node runs.`
          return copy === null ? view : { ...view, notes: [...view.notes, note] }
        },
      )
    },
    text: (view) =>
      'settings' in view
        ? `${changedSettingText(view, context.stdout)}Each follower deletes its fetched files, unless they may be the only copy.\n`
        : `${unregisteredText(view)}${view.deleted === undefined ? '' : `Deleted ${view.deleted}, with the fetched files and any earlier states.\n`}${savedText(view, context.stdout, 'Removed from')}`,
  })
}

function settingsOf(flags: FollowFlags): DatabaseFields & DatabaseEntry {
  return Object.fromEntries(
    (Object.keys(SETTING_FLAGS) as Array<keyof typeof SETTING_FLAGS>).flatMap((key) => {
      const text = flags[key]
      return text === undefined
        ? []
        : [[key, key === 'threads' ? (readNumber(text) ?? text) : text]]
    }),
  )
}

/** Keeps the thresholds and the strategy, which also apply at the source. */
function withoutFollow(name: string, fields: DatabaseFields): DatabaseFields {
  if (fields['follow'] === undefined)
    throw new MeshError('ERR_DATABASE_UNKNOWN', `no setting makes the whole mesh follow ${name}`, {
      nextStep: `Run rdb db:unfollow ${name} on each node that follows it.`,
    })
  return Object.fromEntries(Object.entries(fields).filter(([key]) => ROUTING_FIELDS.includes(key)))
}

/** Waits for the copy. The node goes on following, whatever ends the wait. */
async function served(
  node: LocalNode,
  view: RegistryView,
  context: CliContext,
): Promise<RegistryView> {
  const { name, database } = view
  try {
    await showFetching(node, name, context)
  } catch (error) {
    if (node.signal.reason instanceof Exit || error instanceof MeshError)
      await context.stderr.write(
        `${view.node} goes on following ${name}. To end that: rdb db:unfollow ${name}\n`,
      )
    throw error
  }
  return { ...view, database: database && { ...database, ready: true } }
}

function everywhereText(view: MeshSettingsView, output: TextOutput): string {
  const exceptions = view.settings[0]?.exceptions ?? []
  const hasFailed = exceptions.some(({ kind }) => kind === 'failed')
  const advice = hasFailed ? ' A node that cannot read the setting needs an upgrade.' : ''
  // The source has its own path for the database. That is no fault, so it is not shown as one.
  const own = exceptions.filter(({ kind }) => kind === 'overridden')
  const others = exceptions.filter((exception) => !own.includes(exception))
  const settings = view.settings.map((setting) => ({ ...setting, exceptions: others }))
  return [
    changedSettingText({ ...view, settings }, output),
    ...own.map(({ node }) => `${node} keeps its own settings for this database.\n`),
    `The followers fetch it now: rdb db:nodes shows their copies.${advice}\n`,
  ].join('')
}

function followedText({ name, node, database }: RegistryView): string {
  if (database === null) return `${name} is followed from the next start.\n`
  return database.ready
    ? `${node} follows ${name}, and serves it from ${database.path}.\n`
    : `${node} follows ${name}, and serves it once it is whole. To wait for that: rdb db:follow ${name}\n`
}
