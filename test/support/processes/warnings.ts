/** Collects the warnings that nodes have logged, for tests that ask for them. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

let folders: Set<string> | null = null
const warnings = new Set<string>()

/**
 * From now on, the test helpers note the folders that they create. Returns a function that ends
 * this, and returns the warnings.
 */
export function recordWarnings(): () => string[] {
  folders = new Set()
  warnings.clear()
  return () => {
    folders = null
    return [...warnings]
  }
}

export function watchLogsIn(folder: string): void {
  folders?.add(folder)
}

/** Reads the logs in all watched folders. Call it before one is removed. */
export function collectWarnings(): void {
  for (const cwd of folders ?? [])
    for (const path of globSync('{,*/,.*/,*/*/,*/.*/}node.log', { cwd }))
      for (const line of readFileSync(join(cwd, path), 'utf8').split('\n').slice(0, -1))
        if (/^\{"level":"(?:warn|error)".*\}$/.test(line))
          warnings.add((JSON.parse(line) as { msg: string }).msg)
}
