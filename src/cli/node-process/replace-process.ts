/**
 * Replaces this process with a new run of `rdb`, for a restart. This module is not loaded on
 * demand, because a restart must work after the files of the running build were deleted.
 */
import { reenterWorkingDirectory } from '../../base/process/working-directory.ts'

type Env = Readonly<Record<string, string | undefined>>

interface Run {
  readonly args: readonly string[]
  readonly env: Env
}

/** Marks a node whose parent process is a supervisor. */
const SUPERVISED = 'RDB_SUPERVISOR_PID'
const forwardedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const isSupervised = process.env[SUPERVISED] === String(process.ppid)

/**
 * Node has `execve` from 22.15 on. Before that, this process stays as the supervisor of the new
 * node, so that the shell or container that started it can still signal it and wait for it.
 */
export async function replaceProcess(args: readonly string[], env: Env): Promise<never> {
  if (isSupervised) {
    await new Promise((sent) => process.send?.({ args, env }, undefined, undefined, sent))
    process.exit(0)
  }
  reenterWorkingDirectory()
  process.execve?.(process.execPath, [process.execPath, ...commandLine(args)], env)
  for (let run: Run = { args, env }; ;) run = await supervise(run)
}

/** Stops a supervised node when its supervisor is killed. */
export function stopWithSupervisor(): void {
  if (isSupervised) process.once('disconnect', () => process.kill(process.pid, 'SIGTERM'))
}

function commandLine(args: readonly string[]): string[] {
  return [...process.execArgv, process.argv[1] ?? '', ...args]
}

/** Resolves with the next run if the node asks for one. Otherwise ends as the node has ended. */
function supervise({ args, env }: Run): Promise<Run> {
  const { spawn } = process.getBuiltinModule('node:child_process')
  reenterWorkingDirectory()
  // In its own session, the node gets a Ctrl-C only once: a second one would cut its drain short.
  const node = spawn(process.execPath, commandLine(args), {
    detached: true,
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    env: { ...env, [SUPERVISED]: String(process.pid) },
  })
  let next: Run | null = null
  let isStopped = false
  for (const signal of forwardedSignals)
    process.removeAllListeners(signal).on(signal, () => {
      isStopped ||= signal !== 'SIGHUP'
      node.kill(signal)
    })
  node.on('message', (message) => {
    if (typeof message === 'object') next = message as Run
  })
  return new Promise((resolve, reject) => {
    node.once('error', reject).once('close', (code, signal) => {
      if (next !== null && !isStopped) return resolve(next)
      if (signal !== null) process.removeAllListeners(signal).kill(process.pid, signal)
      process.exit(code ?? 1)
    })
  })
}
