/** `rdb start`: runs a node until it is stopped by a signal or by `rdb leave`. */
import { flushCompileCache } from 'node:module'
import { Command, Help, Option } from 'commander'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import {
  BASIC_OPTIONS,
  OPTION_TABLE,
  type Option as NodeOption,
} from '../../../node/config/table.ts'
import type { OptionSources } from '../../../node/config/sources.ts'
import { RETIRED_FLAGS } from '../../../node/config/retired/options.ts'
import type { StartFile } from '../../../node/restarts/start-file.ts'
import type { Log } from '../../../base/log.ts'
import { addHelp } from '../../command.ts'
import {
  type CliContext,
  Exit,
  type RunningNode,
  signalExitCodes,
  type StopSignal,
} from '../../context.ts'
import type { StartPlan } from '../../node-process/start-plan.ts'
import { counted } from '../../output/format.ts'
import { repeated } from '../../flag-values.ts'

const startGraceMs = 5_000
/** The node asks systemd for more time this long, not counting waits for a CPU. */
const serviceLimitsMs = { start: 300_000, close: 10_000 } as const

interface OwnFlags {
  readonly background?: true
  readonly json?: true
}

export function configureStart(command: Command, context: CliContext): void {
  command
    .argument(
      '[data...]',
      'databases to serve: folders of data files, .duckdb files, single data files or postgres:// URLs, each named after its last part or as in name=path',
    )
    .option('--background', 'return when the node is ready, and keep it running')
    .option('--json', 'log JSON lines; with --background, print the state of the node as JSON')
  addStartOptions(command)
  addHelpAll(command)
  addHelp(command, {
    notes: `Without a name, a data folder or a port, the node chooses them so that several can run on one host. rdb logs prints its log, and rdb stop ends it.\n\nIn a PostgreSQL URL, servers=all lists a primary and its replicas, and roles=server lets clients log in with their own PostgreSQL roles and passwords. They connect to the address of --postgres-listen.\n\nEvery option can also be set by an environment variable (REEDBASE_LISTEN, …) or in a configuration file: that of --config, or reedbase.yaml in the data folder. Flags override variables, which override the file. docs/OPTIONS.md describes them all. The log goes to node.log in the data folder and, without --background, to stdout. Errors that prevent the start go to stderr.`,
    examples: [
      'rdb start ./data',
      'rdb start ./data --background',
      "rdb start --db 'users=postgres://mesh@pg1,pg2/users?servers=all&roles=server'",
      'rdb start --name remote1 --listen 0.0.0.0:7400 --seed 10.0.0.1:7400 --db users_prod=/srv/users.duckdb,role=primary',
      'rdb start --join local --follow sales',
      'rdb start --config reedbase.yaml',
    ],
  })
  command.action(async (sources: readonly string[], { background, json }: OwnFlags) => {
    const { planStart } = await import('../../node-process/start-plan.ts')
    const flags = flagValues(command)
    if (json === true && background !== true) flags['logFormat'] ??= 'json'
    const plan = await planStart(flags, sources, context)
    if (background !== true) return await start(plan, context)
    const { startBackground } = await import('./start-background.ts')
    await startBackground(plan, context, { isJson: json === true })
  })
}

function addStartOptions(command: Command): void {
  for (const option of startOptions()) command.addOption(option)
  for (const { declaration } of RETIRED_FLAGS) command.addOption(new Option(declaration).hideHelp())
}

/** Creates the flags of all options of a node. */
export function startOptions(): Option[] {
  const config = new Option(
    '--config <file>',
    'YAML file with any of these options (env REEDBASE_CONFIG)',
  ).helpGroup('Identity and network:')
  return [config, ...OPTION_TABLE.map(flagOf)]
}

function flagOf({ flag, form, listMax, help, default: fallback, group }: NodeOption): Option {
  const value = form.placeholder === null ? '' : ` <${form.placeholder}>`
  const shown = fallback === null || fallback === false ? '' : ` (default ${String(fallback)})`
  const names = flag === '--db' ? '--database, --db' : flag
  const option = new Option(`${names}${value}`, `${help}${shown}`).helpGroup(`${group}:`)
  return listMax === undefined ? option : option.argParser(repeated)
}

/** `--help` shows the options that most operators set, `--help-all` every one. */
function addHelpAll(command: Command): void {
  command.option('--help-all', 'show all options, advanced ones included')
  command.on('option:help-all', () => command.help())
  const shown = [
    '--background',
    '--json',
    '--config',
    ...BASIC_OPTIONS.map(({ flag }) => flag),
    '--help-all',
    '--help',
  ]
  command.configureHelp({
    formatHelp: (_command, { helpWidth }) => {
      const help = Object.assign(new Help(), { helpWidth })
      if (command.getOptionValue('helpAll') !== true) {
        const options = help.visibleOptions(command)
        help.visibleOptions = () =>
          shown.flatMap((flag) => options.filter(({ long }) => long === flag))
        help.groupItems = (_all, visible) => new Map([['Options:', visible]])
      }
      return help.formatHelp(command, help)
    },
  })
}

/** Returns the given flags under the option keys that `loadNodeConfiguration` reads. */
export function flagValues(command: Command): Record<string, unknown> {
  const values = command.opts<Record<string, unknown>>()
  const given: Record<string, unknown> = { config: values['config'] }
  for (const { key, flag } of [...OPTION_TABLE, ...RETIRED_FLAGS])
    given[key] = values[new Option(flag).attributeName()]
  return given
}

/**
 * Parses options of `rdb start` that were given elsewhere.
 * @param source origin of the options, for the error message
 * @throws MeshError ERR_OPTION_UNKNOWN
 */
export function startFlagsOf(
  args: readonly string[],
  source: string,
): Readonly<Record<string, unknown>> {
  const command = new Command('rdb start')
    .exitOverride()
    .allowExcessArguments(false)
    .configureOutput({ writeErr: () => undefined, writeOut: () => undefined })
  addStartOptions(command)
  try {
    command.parse([...args], { from: 'user' })
  } catch (error) {
    throw new MeshError(
      'ERR_OPTION_UNKNOWN',
      `${source}: ${errorMessage(error).replace(/^error: /, '')}`,
      { nextStep: 'See the options with rdb start --help.', cause: error },
    )
  }
  return flagValues(command)
}

async function start({ flags, defaultName, notes }: StartPlan, context: CliContext): Promise<void> {
  const { env, cwd, stdout } = context
  const [
    { loadNodeConfiguration },
    { createLogger },
    { LogCopy },
    { collectBuffersEarly },
    { boundHeapGrowth, collectAfterStart },
    { planPriority, raisePriority, restorePriority },
    { systemClock },
    { logFileOf, readyMessage, startFileOf },
    { serviceManager },
    { warnUnlessKept },
    { logUnusedPackages },
    { stopWithSupervisor },
    { processRestarter },
    { NextStart },
    { writeStartFile },
    { undoOfNewFolder },
  ] = await Promise.all([
    import('../../../node/config/options.ts'),
    import('../../node-process/logger.ts'),
    import('../../logs/log-copy.ts'),
    import('../../../base/process/buffer-collection.ts'),
    import('../../../base/process/heap-growth.ts'),
    import('../../../base/process/priority.ts'),
    import('../../../base/time/system-clock.ts'),
    import('../../node-process/start-file.ts'),
    import('../../../base/process/service-manager.ts'),
    import('../../../base/builds/kept-build.ts'),
    import('../../../base/builds/bundled-packages.ts'),
    import('../../node-process/replace-process.ts'),
    import('../../node-process/restarter.ts'),
    import('../../../node/restarts/next-start.ts'),
    import('../../../node/restarts/start-file.ts'),
    import('../../node-process/new-folder.ts'),
  ])
  const configuration = loadNodeConfiguration({ flags, env, cwd, defaultName })
  const { options, sources } = configuration
  const removeNewFolder = undoOfNewFolder(options.dataDir)
  const copy = logFileOf(options.dataDir) === null ? new LogCopy(options.dataDir) : null
  const log = await createLogger({
    copy,
    fd: stdout.fd,
    level: options.logLevel,
    format: options.logFormat,
    isTerminal: stdout.isTerminal,
    color: stdout.style('bold', 'x') !== 'x',
  })
  for (const note of notes) log.info({}, note)
  warnUnlessKept(log)
  logUnusedPackages(log)
  stopWithSupervisor()
  if (context.ownsProcess) {
    collectBuffersEarly()
    boundHeapGrowth()
    if (!options.normalPriority) planPriority()
  }
  const signals = watchSignals(context)
  try {
    const { dataDir } = options
    const fileOf = (given: OptionSources): StartFile =>
      startFileOf(given.flags, { ...given, dataDir, defaultName: options.name })
    const nextStart = new NextStart({
      dataDir,
      sources,
      overriddenBy: configuration.overriddenBy,
      save: (changed) => writeStartFile(dataDir, fileOf(changed)),
    })
    const { startOperatedNode } = await context.modules.node()
    const restarter = processRestarter(configuration, nextStart, context)
    const starting = startOperatedNode(options, {
      log,
      origin: { configuration, nextStart, start: () => fileOf(nextStart.sources), restarter },
    }).catch(async (error: unknown) => {
      await restarter.reportFailure(error).catch((cause: unknown) => {
        log.debug({ err: cause }, 'the failed start could not be reported')
      })
      await removeNewFolder()
      throw error
    })
    const manager = serviceManager(env, log)
    const watched = manager.whileWorking(starting, serviceLimitsMs.start)
    const node = await unlessStuck(watched, signals.first, { log, context })
    copy?.start(log)
    // The output of a start in the background is its log, which must hold no secret.
    if (copy !== null) await (await import('./owner-note.ts')).noteOwnerSecret(dataDir, context)
    raisePriority(systemClock)
    reloadOnHangUp(node, log, context)
    await manager.ready(`${options.name} serves ${counted(options.databases.length, 'database')}`)
    await context.notifyParent(readyMessage)
    // Save compiled code now, because a node that is killed could not do it later.
    flushCompileCache()
    const collecting = collectAfterStart()
    const signal = await Promise.race([signals.first, node.done.then(() => null)])
    collecting.cancel()
    if (signal !== null) {
      log.info({ signal }, `${signal} received, stopping; send it again to exit immediately`)
      await manager.stopping()
      await manager.whileWorking(node.stop(signal), options.drainMs + serviceLimitsMs.close)
    }
    // A restart replaces the process.
    await restorePriority()
    await copy?.flush()
    await restarter.finish()
    if (signal === null) throw node.failure?.() ?? new Exit(0)
  } finally {
    await restorePriority()
    await copy?.flush()
    signals.release()
  }
}

/** Ends the process if a start does not finish soon after a signal, for example on a dead disk. */
async function unlessStuck(
  starting: Promise<RunningNode>,
  signalled: Promise<StopSignal>,
  { log, context }: { readonly log: Log; readonly context: CliContext },
): Promise<RunningNode> {
  let timer: NodeJS.Timeout | undefined
  let isOver = false
  const tooLate = signalled.then(
    (signal) =>
      new Promise<StopSignal>((resolve) => {
        if (isOver) return
        log.info(
          { signal },
          `${signal} received during the start, which has ${startGraceMs / 1000} s to finish; send it again to exit immediately`,
        )
        timer = setTimeout(() => resolve(signal), startGraceMs)
      }),
  )
  const first = await Promise.race([starting, tooLate]).finally(() => {
    isOver = true
    clearTimeout(timer)
  })
  if (typeof first !== 'string') return first
  context.exitNow(first)
  throw new Exit(signalExitCodes[first])
}

/** The first signal stops the node gracefully, the second one ends the process immediately. */
function watchSignals(context: CliContext): {
  readonly first: Promise<StopSignal>
  release(): void
} {
  const { promise: first, resolve } = Promise.withResolvers<StopSignal>()
  let seen = false
  const release = context.onSignal((signal) => {
    if (seen) context.exitNow(signal)
    seen = true
    resolve(signal)
  })
  return { first, release }
}

/** Reloads the configuration at SIGHUP. The log says what changed, or why nothing did. */
function reloadOnHangUp(
  node: Pick<RunningNode, 'reload'>,
  log: Pick<Log, 'error'>,
  context: Pick<CliContext, 'onHangUp'>,
): void {
  context.onHangUp(() => {
    node.reload().catch((error: unknown) => {
      const nextStep = error instanceof MeshError ? error.nextStep : undefined
      log.error({ err: error, nextStep }, `Nothing was reloaded: ${errorMessage(error)}`)
    })
  })
}
