/** Tests on the separate hosts of the lab, which need root and network namespaces. */
import { checkMachine } from '../../../scripts/lab/ownership.ts'

/** Whether this machine can run them. If not, says so on stderr. */
export function hasLabHosts(tests: string): boolean {
  try {
    checkMachine([])
    return true
  } catch (error) {
    process.stderr.write(`!!! ${tests} are SKIPPED: ${(error as Error).message}\n`)
    return false
  }
}
