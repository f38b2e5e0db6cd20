/**
 * Notifies systemd that the process is ready or stopping (sd_notify(3)). It runs `systemd-notify`,
 * because Node has no datagrams on Unix sockets; the unit needs `NotifyAccess=all`. Without systemd
 * it does nothing.
 */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import type { Log } from '../log.ts'
import { atNormalPriority } from './priority.ts'
import { setWatchdog } from './watchdog.ts'
import { background } from '../background.ts'
import { type Clock, pause } from '../time/clock.ts'
import { systemClock } from '../time/system-clock.ts'

/** Generous, because systemd ends a node whose notification was lost on a busy host. */
const timeoutMs = 60_000
const extension = { everyMs: 10_000, byMs: 60_000 } as const

export interface ServiceManager {
  ready(status: string): Promise<void>
  stopping(): Promise<void>
  /** Extends systemd's timeout for a start or stop, until a watchdog of `limitMs` expires. */
  whileWorking<T>(work: Promise<T>, limitMs: number): Promise<T>
}

type Run = (command: string, args: readonly string[]) => Promise<void>

/**
 * Creates the notifier. It sends nothing unless `env` has NOTIFY_SOCKET, and only logs failures.
 */
export function serviceManager(
  env: Readonly<Record<string, string | undefined>>,
  log: Log,
  run: Run = execute,
  clock: Clock = systemClock,
): ServiceManager {
  const notify = async (...states: string[]): Promise<void> => {
    if ((env['NOTIFY_SOCKET'] ?? '') === '') return
    try {
      await run('systemd-notify', [`--pid=${process.pid}`, ...states])
    } catch (error) {
      log.warn(
        {
          err: error,
          states,
          nextStep: 'Is systemd-notify installed, and does the unit have NotifyAccess=all?',
        },
        'systemd could not be notified and may stop this node.',
      )
    }
  }
  const extendUntil = async (signal: AbortSignal): Promise<void> => {
    for (;;) {
      await pause(clock, extension.everyMs, signal)
      if (signal.aborted) return
      await notify(`EXTEND_TIMEOUT_USEC=${extension.byMs * 1000}`)
    }
  }
  return {
    whileWorking: (work, limitMs) => {
      const over = new AbortController()
      const watchdog = setWatchdog({ clock, limitMs }, () => over.abort())
      background(extendUntil(over.signal))
      return work.finally(() => {
        watchdog.cancel()
        over.abort()
      })
    },
    ready: (status) => notify('READY=1', `STATUS=${status}`),
    stopping: () => notify('STOPPING=1', 'STATUS=leaving the mesh'),
  }
}

async function execute(command: string, args: readonly string[]): Promise<void> {
  await output(command, args)
}

async function output(command: string, args: readonly string[]): Promise<string> {
  return await new Promise((resolve, reject) =>
    atNormalPriority(() =>
      execFile(command, args, { timeout: timeoutMs }, (error, stdout) => {
        if (error === null) resolve(stdout)
        else reject(error)
      }),
    ),
  )
}

/**
 * Reports whether systemd started this process and restarts it after an error. If not, a changed
 * unit file has no effect on a restart of the node.
 */
export async function isRestartedBySystemd(
  env: Readonly<Record<string, string | undefined>>,
  {
    ask = output,
    cgroups = () => readFile('/proc/self/cgroup', 'utf8'),
  }: {
    readonly ask?: (command: string, args: readonly string[]) => Promise<string>
    readonly cgroups?: () => Promise<string>
  } = {},
): Promise<boolean> {
  // Children of a service inherit the variable, but have other process ids.
  if (env['SYSTEMD_EXEC_PID'] !== String(process.pid)) return false
  try {
    const path = await cgroups()
    const unit = /\/([^/\n]+\.service)$/m.exec(path)?.[1]
    if (unit === undefined) return false
    const manager = path.includes('/user@') ? ['--user'] : []
    const args = [...manager, 'show', '--property=Restart', '--value', '--', unit]
    return ['always', 'on-failure'].includes((await ask('systemctl', args)).trim())
  } catch {
    // Without systemd, the node replaces its own process.
    return false
  }
}
