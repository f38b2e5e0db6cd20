/**
 * Keeps the build that a node started with. A node loads code and starts engine processes long
 * after its start, when an installation or a rebuild may have replaced its files. It uses a copy.
 */
import { existsSync, statSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { errorMessage } from '../errors.ts'
import { stateFolder } from '../files/state-folder.ts'
import type { Log } from '../log.ts'
import { clearFormerStore, holdCopy, leaveCopy, mainVersion } from './build-store.ts'

const installation = fileURLToPath(new URL('../../..', import.meta.url))
/** False for the sources, and for a program that has bundled this package with its own code. */
const isBuilt =
  import.meta.url.endsWith('/dist/base/builds/kept-build.js') &&
  existsSync(join(installation, 'dist/bundle/main.js'))

let origin = installation
let copy: string | null = null
let problems: string[] = []

/**
 * Returns the folder of the copy, or null if there can be none.
 * @param dataDir holds the copy for a user without a home folder, such as that of a service
 */
export function keepBuild(dataDir: string | undefined): string | null {
  if (copy !== null || !isBuilt) return copy
  problems = []
  const places = [() => stateFolder(process.env), ...(dataDir ? [() => dataDir] : [])]
  for (const place of places) {
    try {
      const version = mainVersion(installation)
      const held = holdCopy(installation, ownFolder(resolve(place(), 'builds')))
      process.once('exit', () => cleanUp(() => leaveCopy(held, installation, version)))
      if (dataDir) cleanUp(() => clearFormerStore(resolve(dataDir, 'builds')))
      return (copy = held)
    } catch (error) {
      problems.push((error as Error).message)
    }
  }
  return null
}

/** Reports a failure on stderr, because no log is open before the start or at the exit. */
function cleanUp(deleteCopies: () => void): void {
  try {
    deleteCopies()
  } catch (error) {
    process.stderr.write(`warning: cannot delete an unused build: ${errorMessage(error)}\n`)
  }
}

/** Refuses a folder that root would create inside another user's home, as under `sudo -E`. */
function ownFolder(folder: string): string {
  let existing = folder
  while (!existsSync(existing)) existing = dirname(existing)
  if (process.getuid?.() === 0 && statSync(existing).uid !== 0)
    throw new Error(`${existing} belongs to another user`)
  return folder
}

/** Logs a warning if `keepBuild` has failed. */
export function warnUnlessKept(log: Pick<Log, 'warn'>): void {
  if (copy !== null || problems.length === 0) return
  log.warn(
    { nextStep: 'Set XDG_STATE_HOME to a folder of this user with 400 MB free, and restart.' },
    `The node cannot keep a copy of its build, so stop it before you install another: ${problems.join('; ')}`,
  )
}

/** Tells the code in a copy where it was copied from. */
export function runsFromCopyOf(folder: string): void {
  origin = folder
}

/** Returns the folder in which the package is installed; null if this is no build. */
export function installedAt(): string | null {
  return isBuilt ? origin : null
}

/** Returns the path of a file of this package, in the copy if there is one. */
export function keptPath(file: URL): string {
  const path = fileURLToPath(file)
  return copy === null ? path : join(copy, relative(installation, path))
}

/** Returns a path of the running Node. On Linux it works even after that Node was uninstalled. */
export function runningNodePath(): string {
  const [running, installed] = ['/proc/self/exe', process.execPath].map((path) =>
    existsSync(path) ? statSync(path).ino : undefined,
  )
  return running === undefined || running === installed ? process.execPath : '/proc/self/exe'
}
