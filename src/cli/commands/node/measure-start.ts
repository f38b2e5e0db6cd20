/** `rdb db:measure:start`: starts a node in the background, or shows the one that runs. */
import { setTimeout as delay } from 'node:timers/promises'
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { isUrl } from '../../../engines/postgres/connections/connection-target.ts'
import { MeshError } from '../../../base/errors.ts'
import { OPTION_TABLE } from '../../../node/config/table.ts'
import { maskPasswords } from '../../../base/options/values.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import type { DatabaseEntry } from '../../../node/databases/views.ts'
import { nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { repeated, intervalFlag } from '../../flag-values.ts'
import type { LocalNode } from '../../local-node.ts'
import { startFlagsOf } from './start.ts'
import { reportStart, startInBackground, startMsMax } from './measurement.ts'
import { savedText } from '../databases/registry.ts'

const joinCheckMs = 50

interface Flags extends ViewFlags {
  readonly interval?: string
  readonly db?: readonly string[]
}

interface Start {
  readonly database: string
  /** The options after `--`, for `rdb start`. */
  readonly startArgs: readonly string[]
  readonly intervalMs: number | null
  /** The values of `--db`. */
  readonly databases: readonly string[]
  readonly isJson: boolean
}

export function configureMeasureStart(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'name of the database to measure')
    .argument('[start-options...]', 'after --: options of rdb start')
    .option(
      '--interval <seconds>',
      'time between two pings of each member: 60, 500ms or 2m; saved in the configuration file',
    )
    .option(
      '--db <name=path>',
      'a database to add to the configuration file, as in rdb start; repeatable',
      repeated,
    )
    .option('--json', 'print JSON')
  explainStartOptions(command)
  nodeCommand(command, context, {
    isOwnFolder: true,
    notes: `If no node is running on the data folder, this starts one in the background. It reads reedbase.yaml in the data folder, unless --config (after --) or REEDBASE_CONFIG names another file, writes its log to node.log there, and runs until rdb stop. If a node is already running, this shows what it measures, and --interval changes its ping interval.`,
    examples: [
      'rdb db:measure:start users_prod --db users_prod=./data/users_prod',
      'rdb db:measure:start users_prod --interval 60',
      'rdb db:measure:start users_prod -- --listen 0.0.0.0:7400 --seed 10.0.0.1:7400',
    ],
    run: async (node, flags: Flags, database: string, startArgs: readonly string[]) => {
      const isJson = flags.json === true
      const intervalMs = intervalFlag(flags.interval)
      const asked = { database, startArgs, intervalMs, databases: flags.db ?? [], isJson }
      const isStarted = await startOrJoin(node, asked, context)
      await reportStart(node, { database, isJson, did: isStarted ? 'started' : 'running' }, context)
    },
  })
}

/** Adds a hint to the error when the `--` before an option of `rdb start` is missing. */
function explainStartOptions(command: Command): void {
  const { outputError } = command.configureOutput()
  const unknownOption = /^(error: unknown option '(--[\w-]+)(?:=[^']*)?')/
  command.configureOutput({
    outputError: (text, write) => {
      const flag = unknownOption.exec(text)?.[2]
      const isStartOption = OPTION_TABLE.some((option) => option.flag === flag)
      outputError?.(
        isStartOption
          ? text.replace(unknownOption, `$1: put options of rdb start after --, as in -- $2 …`)
          : text,
        write,
      )
    },
  })
}

/**
 * Returns whether this command started the node. If another command starts one at the same time,
 * this waits for that node.
 */
async function startOrJoin(node: LocalNode, asked: Start, context: CliContext): Promise<boolean> {
  const untilMs = context.nowMs() + startMsMax
  let isJoining = false
  for (;;) {
    try {
      return await node.onlineOrOffline(
        async () => {
          await adjust(node, isJoining ? { ...asked, startArgs: [] } : asked, context)
          return false
        },
        async () => {
          if (await start(node, asked, context)) return true
          throw new MeshError(
            'ERR_NO_NODE',
            `another command is starting a node on ${node.dataDir}, which does not answer yet`,
          )
        },
      )
    } catch (error) {
      // An error with a pid is about a node that is up but does not answer. Waiting does not help.
      const isStarting =
        error instanceof MeshError &&
        error.code === 'ERR_NO_NODE' &&
        error.details['pid'] === undefined
      if (!isStarting || context.nowMs() >= untilMs) throw error
    }
    if (!isJoining && asked.startArgs.length > 0)
      await context.stderr.write(
        'Another command is starting a node on this data folder. The options after -- are ignored.\n',
      )
    isJoining = true
    await delay(joinCheckMs, undefined, { signal: node.signal })
  }
}

/** Applies `--interval` to a node that is already running, and refuses what needs a start. */
async function adjust(
  node: LocalNode,
  { database, startArgs, intervalMs, databases, isJson }: Start,
  { stdout }: CliContext,
): Promise<void> {
  const running = await node.ask('measurement', { database: null })
  const given = databases.find((text) => text.startsWith(`${database}=`))
  if (given !== undefined && !running.databases.includes(database)) {
    const path = maskPasswords(given.slice(database.length + 1)).split(',')[0] ?? ''
    throw new MeshError(
      'ERR_NOT_SERVING',
      `the node on ${node.dataDir} is already running and does not serve ${database}`,
      { nextStep: `Add the database without a restart: rdb db:register ${database} ${path}` },
    )
  }
  if (startArgs.length > 0)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the node on ${node.dataDir} is already running and cannot take start options`,
      { nextStep: 'Leave out the options after --, or run rdb stop first.' },
    )
  if (intervalMs === null || intervalMs === running.pingIntervalMs) return
  const view = await node.ask('routing-config', {
    database,
    change: { pingIntervalMs: intervalMs },
    save: true,
  })
  if (!isJson)
    await stdout.write(
      `Interval changed from ${writeDuration(running.pingIntervalMs)} to ${writeDuration(view.pingIntervalMs)}.\n${savedText(view, stdout)}`,
    )
}

/**
 * Starts the node. Returns false if another command started one first. The configuration file is
 * then left unchanged, because the other node may have been started with it.
 */
async function start(
  node: LocalNode,
  { database, startArgs, intervalMs, databases }: Start,
  context: CliContext,
): Promise<boolean> {
  const [{ loadNodeConfiguration }, { ConfigFile }] = await Promise.all([
    import('../../../node/config/options.ts'),
    import('../../../node/config/config-file.ts'),
  ])
  const { env, cwd } = context
  const startFlags = startFlagsOf(startArgs, 'after --')
  if (startFlags['dataDir'] !== undefined)
    throw new MeshError('ERR_OPTION_INVALID', '--data-dir was given after --', {
      nextStep: `Put it first: rdb db:measure:start ${database} --data-dir PATH -- …`,
    })
  const flags = { ...startFlags, dataDir: node.dataDir }
  const configuration = loadNodeConfiguration({ flags, env, cwd })
  let { options } = configuration
  const file = new ConfigFile({
    path: configuration.file,
    check: (text) => {
      options = configuration.withText(text)
    },
  })
  const entries = await databaseEntries(databases, cwd)
  // If the node does not start, ConfigFile restores the file.
  return await file.change(
    (tree) => {
      for (const { name, entry } of entries) tree.set(['databases', name], entry)
      if (intervalMs !== null) tree.set(['pingInterval'], writeDuration(intervalMs))
    },
    async () => {
      const isServed = (): boolean => options.databases.some(({ name }) => name === database)
      // Reload: another command may just have written the same entry, leaving nothing to change.
      if (!isServed()) ({ options } = loadNodeConfiguration({ flags, env, cwd }))
      if (!isServed()) {
        const override = entries.some(({ name }) => name === database)
          ? configuration.overriddenBy.get('databases')
          : undefined
        throw new MeshError(
          'ERR_DATABASE_UNKNOWN',
          override === undefined
            ? `${database} is neither in ${file.path} nor given with --db`
            : `${override} overrides the databases in ${file.path} and does not name ${database}`,
          {
            nextStep: `Give its path: rdb db:measure:start ${database} --db ${database}=./path/to/data`,
            details: { path: file.path },
          },
        )
      }
      try {
        await startInBackground(node, { args: startArgs, env, cwd }, context)
        return true
      } catch (error) {
        if (error instanceof MeshError && error.code === 'ERR_DATA_DIR_LOCKED') return false
        throw error
      }
    },
  )
}

/** Turns values of `--db` into entries of the configuration file, with absolute paths. */
async function databaseEntries(
  texts: readonly string[],
  cwd: string,
): Promise<Array<{ readonly name: string; readonly entry: string | DatabaseEntry }>> {
  if (texts.length === 0) return []
  const { fromFlags } = await import('../../../node/config/sources.ts')
  const parsed = fromFlags({ databases: texts }, cwd).get('databases')?.value as ReadonlyArray<
    Readonly<Record<string, string>>
  >
  return parsed.map(({ name = '', path = '', ...settings }) => {
    const absolute = path === '' || isUrl(path) ? path : resolve(cwd, path)
    // The file holds numbers without quotes.
    const values = Object.entries(settings).map(([key, value]) => [
      key,
      /^\d+(\.\d+)?$/.test(value) ? Number(value) : value,
    ])
    const entry = values.length === 0 ? absolute : { path: absolute, ...Object.fromEntries(values) }
    return { name, entry: entry as string | DatabaseEntry }
  })
}
