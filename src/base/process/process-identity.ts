/**
 * Identifies a process uniquely by id, start time and boot. Ids are reused, and start times count
 * from boot. Without /proc only the id is known.
 */
import { readPseudoFile } from './pseudo-file.ts'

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
  // A sandbox with its own process ids may show the host's /proc, where they mean other processes.
  if (readPseudoFile('/proc/self/stat')?.startsWith(`${process.pid} `) !== true) return null
  const fields = readStatFields(`/proc/${pid}/stat`) ?? []
  const startTicks = Number(fields[19])
  return startTicks >= 0 ? { state: fields[0] ?? '', startTicks } : null
}

/** Returns the fields of a `stat` file of /proc from the third on, which is the state. */
export function readStatFields(path: string): readonly string[] | null {
  const stat = readPseudoFile(path)
  // The second field is the program's name in parentheses, and may contain spaces and parentheses.
  return stat === null ? null : stat.slice(stat.lastIndexOf(')') + 2).split(' ')
}

function readBoot(): string {
  const bootId = readPseudoFile('/proc/sys/kernel/random/boot_id') ?? ''
  return /^[0-9a-f]{8}/.exec(bootId)?.[0] ?? '00000000'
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
