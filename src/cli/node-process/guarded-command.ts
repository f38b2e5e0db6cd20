/**
 * Runs a command in its own process group, so that it can be ended with all its children. A small
 * shell in a session of its own watches this process through a pipe. It ends the group if this
 * process is killed, or is suspended beyond the time that it had left.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { constants } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../../errors.ts'

const SURVIVORS_CHECK_MS = 20

export interface GuardedCommand {
  /**
   * Resolves to the exit code of the command, or to 128 plus the signal that ended it. After
   * `kill`, it also waits for the processes that the command started: a shell may end before its
   * child.
   */
  readonly exited: Promise<number>
  /** Sends a signal to the command and everything that it started. */
  kill(signal: NodeJS.Signals): void
  /**
   * Sends SIGKILL after this time, even if this process is suspended meanwhile. The next call
   * replaces the time.
   */
  killAfter(ms: number): void
}

/**
 * @param leftMs returns the time until SIGKILL, which `killAfter` replaces; null for no limit
 * @throws MeshError ERR_OPTION_INVALID when the command cannot be started
 */
export async function startGuarded(
  [program = '', ...args]: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  leftMs: () => number | null = () => null,
): Promise<GuardedCommand> {
  // The guard starts first and learns everything in the turn that starts the command, because this
  // process may be suspended or killed as soon as the command runs.
  const guard = startGuard()
  const child = spawn(program, args, { stdio: 'inherit', env, detached: true })
  const group = -(child.pid ?? 0)
  const firstMs = leftMs()
  if (child.pid === undefined) guard?.stdin?.end()
  else guard?.stdin?.write(`${group}\n${firstMs === null ? '' : secondsLine(firstMs)}`)
  await new Promise((resolve, reject) => {
    child.once('spawn', resolve)
    child.once('error', (error) =>
      reject(
        new MeshError('ERR_OPTION_INVALID', `${program} cannot be started: ${error.message}`, {
          nextStep: 'Check the name of the command behind --.',
          cause: error,
        }),
      ),
    )
  })
  const exitCode = new Promise<number>((resolve) => {
    child.once('exit', (code, signal) =>
      resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal])),
    )
  })
  let lastSignal: NodeJS.Signals | null = null
  const waitForEnd = async (): Promise<number> => {
    const code = await exitCode
    // SIGKILL always succeeds, but the group exists until its last process is reaped.
    while (lastSignal !== null && lastSignal !== 'SIGKILL' && signalGroup(group, 0))
      await delay(SURVIVORS_CHECK_MS)
    guard?.stdin?.end('done\n')
    return code
  }
  return {
    exited: waitForEnd(),
    kill: (signal) => {
      lastSignal = signal
      signalGroup(group, signal)
    },
    killAfter: (ms) => {
      guard?.stdin?.write(secondsLine(ms))
    },
  }
}

function secondsLine(ms: number): string {
  return `${(Math.max(0, ms) / 1_000).toFixed(3)}\n`
}

/** Returns false when the group has ended. Signal 0 only checks. */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(process.platform === 'win32' ? -group : group, signal)
  } catch {
    return false
  }
}

/**
 * Reads the group, then how many seconds it has left, again and again, then `done`. A background
 * job waits for that time, and each line replaces it. SIGUSR1 ends the job with its `sleep`, which
 * inherits the ignored signals. After the group it ends the guard ($$), which must not signal a job
 * that has ended: another process may have its id.
 */
const guardScript = `
trap '' INT TERM HUP
read -r group || exit
timer=
while read -r line; do
  [ -z "$timer" ] || kill -USR1 "$timer"
  [ "$line" = done ] && exit
  (
    trap 'kill -KILL "$sleep"; exit' USR1
    sleep "$line" & sleep=$!
    wait "$sleep" && kill -KILL "$group" $$
  ) & timer=$!
done
kill -KILL "$group"`

/** Returns null on Windows, which has no process groups. */
function startGuard(): ChildProcess | null {
  if (process.platform === 'win32') return null
  const guard = spawn('/bin/sh', ['-c', guardScript], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  guard.on('error', () => undefined)
  guard.stdin.on('error', () => undefined)
  guard.unref()
  return guard
}
