/** `rdb logs`: the log in the data folder of a running or stopped node. */
import { access } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { isMissing } from '../../../base/files/atomic-write.ts'
import { nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { readLog } from '../../logs/log-reader.ts'
import { entriesOf, entryLine } from '../../logs/log-text.ts'
import { nodeLogName, rotatedLogName } from '../../node-process/start-file.ts'
import { findRunningOrStopped } from './restart-stopped.ts'

const pollMs = 200
const linesBeforeFollowing = 20

interface Flags extends ViewFlags {
  readonly follow?: true
  readonly lines?: string
}

export function configureLogs(command: Command, context: CliContext): void {
  const { stdout } = context
  command
    .option('--follow', 'print new lines until Ctrl-C, also across restarts')
    .option(
      '-n, --lines <n>',
      `begin with the last n lines (default: all, or ${linesBeforeFollowing} with --follow)`,
    )
    .option('--json', 'print one JSON object a line, with all fields')
  nodeCommand(command, context, {
    notes: `Reads ${rotatedLogName} and ${nodeLogName} in the data folder, so it also works after the node has ended. Times are local. A node in the foreground reports a failed start or a crash only to its terminal or service manager.`,
    examples: ['rdb logs', 'rdb logs --follow --node two', 'rdb logs --lines 100 --json | jq .msg'],
    findFolder: findRunningOrStopped,
    run: async ({ dataDir, signal }, flags: Flags) => {
      const last = lineCount(flags)
      await checkHasLog(dataDir)
      const wait = flags.follow === true ? () => delay(pollMs, undefined, { signal }) : null
      for await (const lines of readLog(dataDir, { last, wait })) {
        signal.throwIfAborted()
        const texts = lines
          .flatMap(entriesOf)
          .map((entry) => (flags.json === true ? JSON.stringify(entry) : entryLine(entry, stdout)))
        if (texts.length > 0) await stdout.write(`${texts.join('\n')}\n`)
      }
    },
  })
}

function lineCount({ lines, follow }: Flags): number {
  if (lines === undefined) return follow === true ? linesBeforeFollowing : Infinity
  if (/^\d+$/.test(lines)) return Number(lines)
  throw new MeshError('ERR_OPTION_INVALID', `--lines ${JSON.stringify(lines)} is not a count`, {
    nextStep: 'Give a whole number, for example --lines 100.',
  })
}

/** Leaves other errors than a missing file to the reader. */
async function checkHasLog(dataDir: string): Promise<void> {
  for (const name of [nodeLogName, rotatedLogName])
    if (!(await access(join(dataDir, name)).then(() => false, isMissing))) return
  throw new MeshError('ERR_NO_NODE', `there is no log in ${dataDir}`, {
    nextStep:
      'Choose the node with --node or --data-dir. For a node inside a program, or one that has not finished its start, read the output of its process.',
  })
}
