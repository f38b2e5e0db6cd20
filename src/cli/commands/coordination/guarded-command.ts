/**
 * Runs a command in its own process group, so that it can be ended with all its children. A small
 * shell in a session of its own watches this process through a pipe. It ends the group if this
 * process is killed, or is suspended beyond the time that it had left.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { constants } from 'node:os'
import type { Writable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../../../base/errors.ts'
import { accessSync, constants as fileModes, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'

const SURVIVORS_CHECK_MS = 20

type Environment = Readonly<Record<string, string | undefined>>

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
  env: Environment,
  leftMs: () => number | null = () => null,
): Promise<GuardedCommand> {
  const { child, guard } = spawnGuarded(program, args, env, leftMs)
  await new Promise((resolve, reject) => {
    child.once('spawn', resolve)
    child.once('error', (error) => reject(notStarted(program, error)))
  })
  const group = -(child.pid ?? 0)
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

/**
 * A start barrier: the shell waits for a line on file descriptor 3, then replaces itself with the
 * command. It exits if the pipe closes first. The subshell protects the command's variable `line`.
 */
const barrierScript = '(read -r line <&3) && exec "$@" 3<&-'

/**
 * Starts the command and its guard. This process may be suspended or killed at any moment, so the
 * command waits at a barrier until the guard knows its process group and its deadline. Windows has
 * no process groups, and therefore no guard.
 */
function spawnGuarded(
  program: string,
  args: readonly string[],
  env: Environment,
  leftMs: () => number | null,
): { readonly child: ChildProcess; readonly guard: ChildProcess | null } {
  if (process.platform === 'win32')
    return { child: spawn(program, args, { stdio: 'inherit', env, detached: true }), guard: null }
  if (!isProgram(program, env['PATH']))
    throw notStarted(program, new Error('no executable file has this name'))
  const child = spawn('/bin/sh', ['-c', barrierScript, 'rdb', program, ...args], {
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
    env,
    detached: true,
  })
  if (child.pid === undefined) return { child, guard: null }
  const barrier = child.stdio[3] as Writable
  // A write fails only if the command has been killed, which its exit code reports.
  barrier.on('error', () => undefined)
  const guard = startGuard()
  const firstMs = leftMs()
  guard.stdin?.write(`-${child.pid}\n${firstMs === null ? '' : secondsLine(firstMs)}`)
  // Check the time again: it may have run out while this process was suspended before the write.
  if ((leftMs() ?? Infinity) > 0) barrier.end('\n')
  else signalGroup(-child.pid, 'SIGKILL')
  return { child, guard }
}

function notStarted(program: string, cause: Error): MeshError {
  return new MeshError('ERR_OPTION_INVALID', `${program} cannot be started: ${cause.message}`, {
    nextStep: 'Check the name of the command after --.',
    cause,
  })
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
 * The guard reads the process group, then any number of lines with the seconds left, then `done`. A
 * background job sleeps for that time, and each new line replaces the job. SIGUSR1 ends the job and
 * its `sleep`, which inherits the ignored signals. On expiry the job kills the group and also the
 * guard ($$): the guard must not signal a finished job, whose id another process may have by then.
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

function startGuard(): ChildProcess {
  const guard = spawn('/bin/sh', ['-c', guardScript], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  guard.on('error', () => undefined)
  guard.stdin.on('error', () => undefined)
  guard.unref()
  return guard
}

/** Folders that the system searches for programs when PATH is not set. */
const STANDARD_PATH = '/usr/bin:/bin'

/** Whether `program` is the path of an executable file, or the name of one in `searchPath`. */
function isProgram(program: string, searchPath: string = STANDARD_PATH): boolean {
  if (program.includes('/')) return isExecutable(program)
  return searchPath.split(delimiter).some((folder) => isExecutable(join(folder, program)))
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, fileModes.X_OK)
    return statSync(path).isFile()
  } catch {
    // The file is missing, or this user may not run it.
    return false
  }
}
