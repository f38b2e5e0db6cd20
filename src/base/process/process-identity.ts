/**
 * Identifies a process uniquely by id, start time and boot. Ids are reused, and start times count
 * from boot. Without /proc only the id is known.
 */
import { readFileSync } from 'node:fs'

export interface ProcessIdentity {
  readonly pid: number
  /** Clock ticks from boot to start; 0 when unknown. */
  readonly startTicks: number
  /** 8 hexadecimal digits; zeros when unknown. */
  readonly boot: string
}

export function identifyProcess(pid: number): ProcessIdentity {
  return { pid, startTicks: readProcess(pid)?.startTicks ?? 0, boot: readBoot() }
}

/** Whether this process still runs. A zombie does not: it holds no lock any more. */
export function isRunning(identity: ProcessIdentity): boolean {
  if (identity.boot !== readBoot()) return false
  if (identity.startTicks === 0) return answersSignals(identity.pid)
  const found = readProcess(identity.pid)
  return (
    found !== null &&
    found.startTicks === identity.startTicks &&
    found.state !== 'Z' &&
    found.state !== 'X'
  )
}

function readProcess(pid: number): { readonly state: string; readonly startTicks: number } | null {
  const fields = readStatFields(`/proc/${pid}/stat`)
  return fields && { state: fields[0] ?? '', startTicks: Number(fields[19] ?? 0) }
}

/** Returns the fields of a `stat` file of /proc from the third on, which is the state. */
export function readStatFields(path: string): readonly string[] | null {
  const stat = readKernelFile(path)
  // The second field is the program's name in parentheses, and may contain spaces and parentheses.
  return stat === null ? null : stat.slice(stat.lastIndexOf(')') + 2).split(' ')
}

function readBoot(): string {
  return readKernelFile('/proc/sys/kernel/random/boot_id')?.slice(0, 8) ?? '00000000'
}

/** Reads a file of /proc; null without such a process, or without /proc. */
function readKernelFile(path: string): string | null {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ESRCH' || code === 'EACCES') return null
    throw error
  }
}

function answersSignals(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    // EPERM: the process runs as another user.
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
