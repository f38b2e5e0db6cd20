/** Shared set-up of commands: the local node, `--json`, `--watch`, notes and examples. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { MeshError } from '../base/errors.ts'
import { labelForm } from '../base/name-forms.ts'
import { type CliContext, Exit } from './context.ts'
import { interruptible, LocalNode } from './local-node.ts'
import { wrapWords } from './output/format.ts'
import { watch } from './output/watch.ts'
import { unmarked } from './own-arguments.ts'

const watchIntervalMs = 1_000

export interface NodeFlags {
  readonly dataDir?: string
  /** Name of a running node of this user. */
  readonly node?: string
}

export interface ViewFlags extends NodeFlags {
  readonly json?: true
  readonly watch?: true
}

export interface Help {
  /** Lines between the options and the examples. Long ones are wrapped. */
  readonly notes?: string
  readonly examples: readonly string[]
}

interface NodeCommand<Flags, Arguments extends unknown[]> extends Help {
  /** The command may create the data folder, so it does not look for a running node's folder. */
  readonly isOwnFolder?: true
  /** `--node` may also be the address of a node elsewhere. */
  readonly takesAddress?: true
  /** Replaces the search for a running node's data folder. */
  readonly findFolder?: typeof findDataDir
  readonly run: (node: LocalNode, flags: Flags, ...given: Arguments) => Promise<unknown>
}

interface ViewCommand<View, Flags, Arguments extends unknown[]> extends Help {
  /** Adds `--watch`, which repeats the view every second. */
  readonly canWatch?: true
  readonly look: (node: LocalNode, flags: Flags, ...given: Arguments) => Promise<View>
  readonly text: (view: View, flags: Flags) => string
  /** Returns the exit code for a view. Without this function, the code is 0. */
  readonly exitCode?: (view: View) => number
}

export function addHelp(command: Command, { notes, examples }: Help): Command {
  return command.addHelpText('after', () => {
    const width = command.configureOutput().getOutHelpWidth?.() ?? 80
    const lines = notes === undefined ? [] : ['', ...notes.split('\n')]
    const wrapped = lines.flatMap((line) => wrapWords(line, width))
    return [...wrapped, '', 'Examples:', ...examples.map((line) => `  ${line}`)].join('\n')
  })
}

export function addDataDirOption(command: Command): Command {
  return command.option(
    '--data-dir <path>',
    'data folder of the node (env REEDBASE_DATA_DIR; default: .reedbase here, or that of the running node)',
  )
}

/** Adds the options that choose the node to ask. */
export function addNodeOptions(command: Command): Command {
  addDataDirOption(command)
  const isTaken = command.options.some(({ long }) => long === '--node')
  return isTaken
    ? command
    : command.option('--node <name>', 'name of the node, if several run on this host')
}

/** Distinguishes an address, such as 10.0.0.1:7400, from the name of a node. */
export function isNodeAddress(node: string | undefined): node is string {
  return node !== undefined && !labelForm.test(node)
}

/** Returns the data folder for a command that may create it. */
export function dataDirOf(
  { dataDir }: NodeFlags,
  { env, cwd }: Pick<CliContext, 'env' | 'cwd'>,
): string {
  return resolve(cwd, dataDir ?? env['REEDBASE_DATA_DIR'] ?? '.reedbase')
}

/**
 * Finds the data folder of the node to ask, wherever that node was started.
 * @throws MeshError ERR_SEVERAL_NODES, ERR_NO_NODE, ERR_OPTION_INVALID
 */
export async function findDataDir(
  flags: NodeFlags,
  context: Pick<CliContext, 'env' | 'cwd' | 'modules'>,
): Promise<string> {
  const { dataDir, node } = flags
  if (dataDir !== undefined && node !== undefined)
    throw new MeshError('ERR_OPTION_INVALID', '--data-dir and --node both choose the node', {
      nextStep: 'Leave one of them out.',
    })
  if (node === undefined && (dataDir ?? context.env['REEDBASE_DATA_DIR']) !== undefined)
    return dataDirOf(flags, context)
  const { chooseDataDir } = await context.modules.control()
  return await chooseDataDir(context.cwd, node)
}

/** Defines a command that talks to the local node and ends early at Ctrl-C. */
export function nodeCommand<Flags extends NodeFlags, Arguments extends unknown[]>(
  command: Command,
  context: CliContext,
  {
    run,
    isOwnFolder,
    takesAddress,
    findFolder = findDataDir,
    ...help
  }: NodeCommand<Flags, Arguments>,
): void {
  addHelp(isOwnFolder === true ? addDataDirOption(command) : addNodeOptions(command), help)
  command.action(async (...given: unknown[]) => {
    // commander passes the arguments of the command line, its options and the command itself.
    const flags = given.at(-2) as Flags
    const isElsewhere = takesAddress === true && isNodeAddress(flags.node)
    const dataDir =
      isOwnFolder === true || isElsewhere
        ? dataDirOf(flags, context)
        : await findFolder(flags, context)
    await interruptible(context, (signal) =>
      run(
        new LocalNode(context, dataDir, signal),
        flags,
        ...(given.slice(0, -2).map(unmarked) as Arguments),
      ),
    )
  })
}

/** Defines a command that prints one answer of the local node as text or JSON. */
export function viewCommand<View, Flags extends ViewFlags, Arguments extends unknown[]>(
  command: Command,
  context: CliContext,
  { canWatch, look, text, exitCode, ...help }: ViewCommand<View, Flags, Arguments>,
): void {
  if (canWatch === true)
    command.option('-w, --watch', 'refresh every second: redraw on a terminal, append otherwise')
  command.option(
    '--json',
    canWatch === true ? 'print JSON; one line a view with --watch' : 'print JSON',
  )
  nodeCommand<Flags, Arguments>(command, context, {
    ...help,
    run: async (node, flags, ...given) => {
      const isJson = flags.json === true
      const textOf = (view: View): string => (isJson ? jsonText(view, flags) : text(view, flags))
      if (flags.watch === true)
        await watch(context.stdout, async () => textOf(await look(node, flags, ...given)), {
          intervalMs: watchIntervalMs,
          isRedrawn: !isJson,
          signal: node.signal,
        })
      const view = await look(node, flags, ...given)
      await context.stdout.write(textOf(view))
      const code = exitCode?.(view) ?? 0
      if (code !== 0) throw new Exit(code)
    },
  })
}

/** Formats JSON with indentation, or on one line with `--watch`. */
export function jsonText(value: unknown, { watch: isWatched }: ViewFlags = {}): string {
  return `${JSON.stringify(value, null, isWatched === true ? 0 : 2)}\n`
}
