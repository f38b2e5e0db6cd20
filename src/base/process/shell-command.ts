/** Runs a command of the configuration file in the system's shell. */
import { spawn } from 'node:child_process'
import { StringDecoder } from 'node:string_decoder'
import { atNormalPriority } from './priority.ts'

/** Maximum characters kept from the end of the output. */
const OUTPUT_CHARACTERS_MAX = 4_000
const killAfterMs = 5_000

export interface ShellResult {
  /** How the command failed, such as `exit code 1`; null if it succeeded. */
  readonly problem: string | null
  /** The end of stdout and stderr. */
  readonly output: string
}

/** Runs the command, and ends it with all its child processes after `timeoutMs`. Never rejects. */
export async function runShellCommand(
  command: string,
  { timeoutMs, cwd }: { readonly timeoutMs: number; readonly cwd: string },
): Promise<ShellResult> {
  const isGroup = process.platform !== 'win32'
  const child = atNormalPriority(() =>
    spawn(command, {
      shell: true,
      cwd,
      detached: isGroup,
      stdio: ['ignore', 'pipe', 'pipe'],
    }),
  )
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    const decoder = new StringDecoder('utf8')
    stream.on('error', ({ message }) => {
      output += `\nThe rest of the output could not be read: ${message}`
    })
    stream.on('data', (bytes: Buffer) => {
      output = `${output}${decoder.write(bytes)}`.slice(-OUTPUT_CHARACTERS_MAX)
    })
  }
  const end = (signal: NodeJS.Signals): void => {
    try {
      if (isGroup && child.pid !== undefined) process.kill(-child.pid, signal)
      else child.kill(signal)
    } catch {
      // The process group has already ended.
    }
  }
  let isLate = false
  const timers = [
    setTimeout(() => {
      isLate = true
      end('SIGTERM')
    }, timeoutMs),
    setTimeout(() => end('SIGKILL'), timeoutMs + killAfterMs),
  ]
  const problem = await new Promise<string | null>((resolve) => {
    child.once('error', ({ message }) => resolve(message))
    // Wait for `exit`, not `close`: a service started by the command may keep the output open.
    child.once('exit', (code, signal) => {
      if (isLate) resolve(`no end within ${Math.round(timeoutMs / 1000)} s`)
      else resolve(code === 0 ? null : code === null ? `signal ${signal}` : `exit code ${code}`)
    })
  })
  for (const timer of timers) clearTimeout(timer)
  child.stdout.destroy()
  child.stderr.destroy()
  return { problem, output: output.trim() }
}
