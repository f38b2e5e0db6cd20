/** Keeps a node working when the folder that it was started in, such as a checkout, is replaced. */
import { existsSync, realpathSync } from 'node:fs'

/**
 * Enters the folder that has replaced a deleted working directory, in which Node starts neither a
 * thread nor `rdb`. Any other folder would change the meaning of relative paths.
 * @returns the problem if the working directory stays deleted, otherwise null
 */
export function reenterWorkingDirectory(): string | null {
  if (unlessDeleted(() => realpathSync.native('.')) !== null) return null
  // Node caches this path at the first call after each `chdir`.
  const path = unlessDeleted(() => process.cwd())
  if (path === null) return "the node's working directory was deleted"
  if (!existsSync(path)) return `the node's working directory ${path} was deleted`
  process.chdir(path)
  process.cwd()
  return null
}

function unlessDeleted(findPath: () => string): string | null {
  try {
    return findPath()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
}
