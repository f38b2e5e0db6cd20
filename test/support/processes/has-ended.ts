import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Returns true for a zombie, too: a suspended parent does not reap its children. */
export async function hasEnded(pid: number): Promise<boolean> {
  if (!Number.isInteger(pid) || pid <= 0) throw new Error(`${pid} is no id of a process`)
  return await promisify(execFile)('ps', ['-o', 'stat=', '-p', String(pid)]).then(
    ({ stdout }) => stdout.startsWith('Z'),
    (error: unknown) => {
      // ps exits with 1 when no process has this id.
      if ((error as { code?: unknown }).code === 1) return true
      throw error
    },
  )
}
