/** Parses the command line, runs the command, and reports errors with their exit codes. */
import { Command, CommanderError } from 'commander'
import { maskPasswords } from '../base/options/values.ts'
import { commandNames, unknownCommandText, withJoinedName } from './command-names.ts'
import { commandGroups, completeCommand } from './commands/list.ts'
import { type CliContext, Exit, OutputClosed } from './context.ts'
import { addDatabaseFlag, withDatabaseArgument } from './database-flag.ts'
import { errorExitCode, errorText } from './output/error-text.ts'
import { markComments, separateCommand } from './own-arguments.ts'
import { asksForAllCommands, shortHelp } from './short-help.ts'

type StreamName = 'stdout' | 'stderr'

const usageExitCode = 2
const noColor = ['--no-color', 'print plain text, like with NO_COLOR set'] as const
const exitCodesHelp = `
Exit codes: 0 success, 1 the SQL failed or the output could not be written,
2 wrong usage or configuration, 3 no node reachable, 4 timeout, 130 interrupted.
Help for a command: rdb <command> --help`

/** Runs one command and returns its exit code. */
export async function run(given: readonly string[], context: CliContext): Promise<number> {
  const showsAll = asksForAllCommands(given)
  const args = showsAll ? ['--help'] : withJoinedName(given)
  // commander writes synchronously, so buffer its output and write it at the end.
  const texts: Array<readonly [StreamName, string]> = []
  const program = await createProgram(args, context, (stream, text) => texts.push([stream, text]))
  if (showsAll) program.addHelpText('after', exitCodesHelp)
  else program.helpInformation = () => shortHelp(program.description())
  try {
    checkName(args, program)
    const options = program.commands.flatMap((command) => command.options)
    const separated = separateCommand(withDatabaseArgument(args, program), program)
    await program.parseAsync(markComments(separated, options), { from: 'user' })
    return 0
  } catch (error) {
    try {
      for (const [stream, text] of texts) await context[stream].write(text)
    } catch (writeError) {
      return await report(writeError, context)
    }
    return await report(error, context)
  }
}

async function createProgram(
  args: readonly string[],
  context: CliContext,
  write: (stream: StreamName, text: string) => void,
): Promise<Command> {
  const program = new Command('rdb')
    .description('Routes each database query to the nearest healthy copy, without a master.')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => write('stdout', text),
      writeErr: (text) => write('stderr', text),
      outputError: (text, writeErr) => {
        const isUnknown = text.startsWith('error: unknown')
        const code = isUnknown ? 'ERR_OPTION_UNKNOWN' : 'ERR_OPTION_INVALID'
        writeErr(maskPasswords(text).replace('\n', ` (${code})\n`))
      },
      getOutHelpWidth: () => Math.max(80, context.stdout.columns()),
      getErrHelpWidth: () => Math.max(80, context.stderr.columns()),
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .commandsGroup('Other:')
    .helpCommand('help [command]', 'show the help of a command; --all lists all commands')
    .option('-V, --version', 'show the version')
    .option(...noColor)
    .showHelpAfterError('Usage: rdb <command> [options]\nnext: rdb help --all lists the commands.')
    .allowExcessArguments()
    // Refuses --version after a command, instead of ignoring it.
    .enablePositionalOptions()
  const showVersion = async (): Promise<void> => {
    if (program.opts<{ readonly version?: true }>().version !== true) return
    const { writeVersion } = await import('./commands/node/version.ts')
    await writeVersion(context)
    throw new Exit(0)
  }
  // Runs no command that follows --version, such as stop.
  program.hook('preSubcommand', showVersion)
  program.action(async () => {
    await showVersion()
    if (program.args.length > 0) refuseCommand(program.args, program)
    program.help()
  })
  await addCommands(program, args, context)
  return program
}

/** Adds all commands, but loads only the one that runs. */
async function addCommands(
  program: Command,
  args: readonly string[],
  context: CliContext,
): Promise<void> {
  const named = args.filter((arg) => arg === completeCommand.name || commandNames.includes(arg))
  // `complete` also reads the options of the command that the user is typing.
  const selected = named.slice(0, named[0] === completeCommand.name ? 2 : 1)
  for (const [group, entries] of Object.entries({ ...commandGroups, '': [completeCommand] })) {
    for (const { name, summary, load } of entries) {
      const command = program
        .command(name, { hidden: name === completeCommand.name })
        .helpGroup(group)
        .summary(summary)
        .description(`${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`)
      if (!selected.includes(name)) continue
      const configure = await load()
      // The program allows excess arguments only so that it can name an unknown command.
      command.allowExcessArguments(false)
      configure(command, context)
      addDatabaseFlag(command)
      command.option(...noColor)
      command.showHelpAfterError(`Usage: rdb ${name} ${command.usage()}\nnext: rdb ${name} --help`)
    }
  }
}

/**
 * Refuses an unknown command. commander would refuse its options first, or show the help of the
 * program for it.
 */
function checkName(args: readonly string[], program: Command): void {
  const words = args.slice(args[0] === noColor[0] ? 1 : 0)
  const [name, ...others] = words[0] === 'help' ? words.slice(1) : words
  const isKnown = [...commandNames, completeCommand.name, 'help'].includes(name ?? 'help')
  if (name !== undefined && !name.startsWith('-') && !isKnown)
    refuseCommand([name, ...others], program)
}

function refuseCommand([name = '', next]: readonly string[], program: Command): never {
  return program.error(`error: ${unknownCommandText(name, next)}`)
}

async function report(error: unknown, context: CliContext): Promise<number> {
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : usageExitCode
  if (error instanceof OutputClosed) return 0
  if (error instanceof Exit) return error.exitCode
  await context.stderr.write(errorText(error, context))
  return errorExitCode(error)
}
