/**
 * Linux may share the CPU among sessions first, and only then among the threads of each session
 * ("autogroup" in sched(7)). A thread's nice value then counts only inside its session, and the
 * session has a nice value of its own.
 */
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type CgroupFolders, isInCpuGroup } from './cgroup.ts'
import { readStatFields } from './process-identity.ts'
import { readNumberFile, readPseudoFile } from './pseudo-file.ts'

/**
 * Whether this process is scheduled as a session that has no other process, as after
 * `--background`. The session of a shell belongs to the shell's other commands too.
 */
export function ownsAutogroup(folders: CgroupFolders = {}, pid = process.pid): boolean {
  const { procRoot = '/proc' } = folders
  const isMember = (name: string): boolean => {
    const [state, , , session] = readStatFields(join(procRoot, name, 'stat')) ?? []
    return Number(session) === pid && state !== 'Z'
  }
  const nice = /nice (-?\d+)/.exec(readPseudoFile(join(procRoot, 'self/autogroup')) ?? '')?.[1]
  return (
    readNumberFile(join(procRoot, 'sys/kernel/sched_autogroup_enabled')) === 1 &&
    // Whoever has lowered the session has chosen its priority.
    Number(nice) <= 0 &&
    !isInCpuGroup(folders) &&
    isMember('self') &&
    listPids(procRoot)?.filter(isMember).length === 1
  )
}

/** Returns null if a sandbox forbids the list. */
function listPids(procRoot: string): string[] | null {
  try {
    return readdirSync(procRoot).filter((name) => /^\d+$/.test(name))
  } catch {
    return null
  }
}

/**
 * Returns false if the system refuses. Without CAP_SYS_ADMIN, it refuses for 100 ms after any
 * process of the host has made such a change.
 */
export function trySetAutogroup(nice: number): boolean {
  try {
    writeFileSync('/proc/self/autogroup', String(nice))
    return true
  } catch {
    return false
  }
}
