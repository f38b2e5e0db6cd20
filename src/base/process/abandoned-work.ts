/**
 * Tracks system calls that nobody waits for any longer and that cannot be cancelled. They would
 * block a normal exit of the process.
 */
import { background } from '../background.ts'

let abandoned = 0

/** Counts the work as abandoned until it ends. The promise must not reject. */
export function handleAbandoned(work: Promise<unknown>): void {
  abandoned++
  background(
    work.finally(() => {
      abandoned--
    }),
  )
}

export function abandonedWork(): number {
  return abandoned
}

/**
 * Exits with the code. `process.exit` would wait for blocked threads, so with abandoned work the
 * process replaces itself with a shell that exits. Where Node lacks `execve` (before 22.15), it
 * kills itself and the code is lost.
 */
export function exitProcess(exitCode: number): never {
  if (abandoned === 0) process.exit(exitCode)
  try {
    process.execve?.('/bin/sh', ['sh', '-c', `exit ${exitCode}`], {})
  } finally {
    process.kill(process.pid, 'SIGKILL')
  }
  process.exit(exitCode)
}
