/** Runs the code of an `rdb` command in this process, against real nodes. */
import { processContext, type TextOutput } from '../../../src/cli/context.ts'
import { terminalText } from '../../../src/cli/output/terminal-text.ts'
import { run } from '../../../src/cli/program.ts'

const ofProcess = { ...processContext([]), ownsProcess: false }

/**
 * A process for a command costs 0.3 s of CPU or more. Use this where a test repeats a command until
 * something holds, or only steers its nodes. The command has no input, and gets no signals.
 */
export async function runRdbHere(
  args: readonly string[],
): Promise<{ code: number; stdout: string; stderr: string }> {
  const [stdout, stderr] = [recordedOutput(), recordedOutput()]
  const stdin = { ...ofProcess.stdin, isTerminal: false, read: () => Promise.resolve('') }
  const code = await run(args, { ...ofProcess, stdin, stdout, stderr, onSignal: () => () => {} })
  return { code, stdout: stdout.text(), stderr: stderr.text() }
}

function recordedOutput(): TextOutput & { text(): string } {
  const chunks: Buffer[] = []
  return {
    isTerminal: false,
    columns: () => 80,
    rows: () => 24,
    style: (_, text) => text,
    write(data) {
      chunks.push(Buffer.from(typeof data === 'string' ? terminalText(data) : data))
      return Promise.resolve()
    },
    text: () => Buffer.concat(chunks).toString('utf8'),
  }
}
