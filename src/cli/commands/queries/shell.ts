import { Option, type Command } from 'commander'
import { addHelp, addNodeOptions, findDataDir, type NodeFlags } from '../../command.ts'
import type { DecimalForm } from '../../../query-protocol/results/types.ts'
import { type CliContext, Exit } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import {
  chosenFormat,
  decimalsOption,
  jsonOption,
  type OutputFormat,
  strictOption,
} from '../../query/result-writer.ts'
import { interruptible, LocalNode } from '../../local-node.ts'
import { helpText } from '../../shell/dot-commands.ts'

interface Flags extends NodeFlags {
  readonly format?: OutputFormat
  readonly json?: true
  readonly decimals: DecimalForm
  readonly timeout: string
  readonly bail?: true
  readonly strict?: true
}

export function configureShell(command: Command, context: CliContext): void {
  command
    .argument('[database]', 'name of the database; not needed if there is only one')
    .addOption(
      new Option('--format <format>', 'default: table on a terminal, jsonl elsewhere').choices([
        'table',
        'json',
        'jsonl',
        'csv',
      ]),
    )
    .addOption(jsonOption())
    .addOption(decimalsOption())
    .addOption(strictOption())
    .option('--timeout <duration>', 'time limit of a statement (ms, s, m, h)', '5m')
    .option('--bail', 'stop at the first statement that fails, if the input is not a terminal')
  addHelp(addNodeOptions(command), {
    notes: `${helpText()}
If the input is a file or a pipe, the shell runs all its statements, even after one has failed, and reports errors with their line. It exits with the code of the first error. A transaction that is open at the end is rolled back, which counts as an error.
With several databases, as in orders,stock, begin each statement with its database and a colon. A transaction then commits in all of them or in none.`,
    examples: [
      'rdb shell users_prod',
      'rdb shell users_prod < report.sql > report.jsonl',
      'rdb shell users_prod --format csv --bail < load.sql',
    ],
  })
  command.action(async (named: string | undefined, flags: Flags) => {
    const timeoutMs = durationFlag('--timeout', flags.timeout)
    const { stdin, stdout } = context
    const isInteractive = stdin.isTerminal && stdout.isTerminal
    const { Shell } = await import('../../shell/shell.ts')
    const format = chosenFormat(flags, stdout)
    const dataDir = await findDataDir(flags, context)
    const database = await interruptible(context, (signal) =>
      new LocalNode(context, dataDir, signal).databaseOf(named),
    )
    const shell = new Shell(
      {
        database,
        dataDir,
        format,
        decimals: flags.decimals,
        timeoutMs,
        isInteractive,
        isStrict: flags.strict === true,
      },
      context,
    )
    const code = isInteractive
      ? await (await import('../../shell/terminal-shell.ts')).runInteractive(shell, context)
      : await (
          await import('../../shell/piped-shell.ts')
        ).runPiped(shell, context, { bail: flags.bail === true })
    if (code !== 0) throw new Exit(code)
  })
}
