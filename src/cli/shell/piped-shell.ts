/** A shell that reads its statements from a file or a program. */
import { raceSignal } from 'race-signal'
import { MeshError } from '../../base/errors.ts'
import type { CliContext } from '../context.ts'
import { interruptible } from '../local-node.ts'
import { dotCommand } from './dot-commands.ts'
import type { Shell } from './shell.ts'
import { StatementReader, INPUT_CHARACTERS_MAX } from './statements.ts'

/** Returns the exit code of the first statement that failed, or 0. */
export async function runPiped(
  shell: Shell,
  context: CliContext,
  { bail }: { readonly bail: boolean },
): Promise<number> {
  return await interruptible(context, async (signal) => {
    const reader = new StatementReader()
    let exitCode = 0
    /** Notes the first error and returns whether the shell ends because of it. */
    const isLast = (code: number): boolean => {
      if (exitCode === 0) exitCode = code
      signal.throwIfAborted()
      return bail && code !== 0
    }
    /** Returns whether the shell ends after this line. */
    const take = async (text: string): Promise<boolean> => {
      const command = reader.isQuoted ? null : dotCommand(text, { isInStatement: reader.isOpen })
      if (command !== null) {
        const code = await shell.command(command, { line: reader.line, signal })
        // The reader must count the line.
        reader.push(text.replace(/[^\n]/g, ''))
        // After a failed switch, the rest of the input would run in the wrong database.
        return code === null || isLast(code) || (code !== 0 && /^\.use\b/.test(command))
      }
      for (const statement of reader.push(text))
        if (isLast(await shell.run(statement, signal))) return true
      if (reader.isTooLong)
        throw new MeshError(
          'ERR_QUERY_TOO_LARGE',
          `a statement is longer than ${INPUT_CHARACTERS_MAX} characters`,
          { nextStep: 'Check for a quote or a comment that does not end, or split the statement.' },
        )
      return false
    }
    try {
      let isOver = false
      for await (const line of linesOf(context.stdin.chunks(), signal)) {
        isOver = await take(line)
        if (isOver) break
      }
      const last = isOver ? null : reader.end()
      if (last !== null) isLast(await shell.run(last, signal))
    } finally {
      const hasFailed = shell.session.transactionState === 'failed'
      if ((await shell.session.close()) && !signal.aborted) {
        if (exitCode === 0) exitCode = 1
        await context.stderr.write(
          `The input ended inside a ${hasFailed ? 'failed ' : ''}transaction, which was rolled back.\n`,
        )
      }
    }
    return exitCode
  })
}

/** Splits the input into lines with their line ends. Rejects as soon as the signal aborts. */
async function* linesOf(
  chunks: AsyncIterable<string>,
  signal: AbortSignal,
): AsyncGenerator<string, void, void> {
  const iterator = chunks[Symbol.asyncIterator]()
  let rest = ''
  for (;;) {
    const { done, value } = await raceSignal(iterator.next(), signal)
    if (done === true) break
    const lines = `${rest}${value}`.split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) yield `${line}\n`
    if (rest.length > INPUT_CHARACTERS_MAX) {
      yield rest
      rest = ''
    }
  }
  if (rest !== '') yield rest
}
