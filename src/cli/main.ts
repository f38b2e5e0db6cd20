import { exitProcess } from '../base/process/abandoned-work.ts'
import { processContext } from './context.ts'
import { run } from './program.ts'

/** Runs the command of `process.argv` and ends the process with its exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  const args = argv.slice(2)
  const exitCode = await run(args, processContext(args))
  // All output is written by now. Exit even if a library still holds a timer or a socket.
  exitProcess(exitCode)
}
