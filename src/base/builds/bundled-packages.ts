/**
 * Compares the installed packages with those in the bundle. An override or `npm audit fix` changes
 * only the installed ones, so it would silence an audit while the old code runs.
 */
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errorMessage } from '../errors.ts'
import type { Log } from '../log.ts'
import { dependenciesOf, manifestOf } from './build-files.ts'
import { installedAt } from './kept-build.ts'

/** The file in which the build lists the versions of the bundled packages. */
export const BUNDLED_VERSIONS_FILE = 'dist/bundle/packages.json'

export interface PackagesNotice {
  readonly level: 'info' | 'warn'
  readonly text: string
  readonly nextStep: string
}

interface UnusedPackage {
  readonly name: string
  readonly installed: string
  readonly bundled: readonly string[]
  /** A direct dependency is pinned, so a different version means that the user overrode it. */
  readonly isDirect: boolean
}

export function logUnusedPackages(log: Pick<Log, 'info' | 'warn'>): void {
  const notice = unusedPackagesNotice()
  if (notice !== null) log[notice.level]({ nextStep: notice.nextStep }, notice.text)
}

/** Names the installed packages that differ from the bundled ones; null if none does. */
export function unusedPackagesNotice(root = installedAt()): PackagesNotice | null {
  try {
    const unused = root === null ? [] : findUnusedPackages(root)
    if (unused.length === 0) return null
    const texts = unused.map(
      ({ name, installed, bundled }) => `${name} ${bundled.join(' and ')}, not ${installed}`,
    )
    return {
      level: unused.some(({ isDirect }) => isDirect) ? 'warn' : 'info',
      text: `The node runs its bundled packages, not the installed ones: ${[...new Set(texts)].join('; ')}.`,
      nextStep: 'If you need the installed versions, build the package with them: see SECURITY.md.',
    }
  } catch (error) {
    return {
      level: 'warn',
      text: `The installed packages cannot be compared with the bundled ones: ${errorMessage(error)}`,
      nextStep: 'Let the installation finish, or repeat it.',
    }
  }
}

/** Lists the installed packages in whose place another version runs. */
function findUnusedPackages(root: string): UnusedPackage[] {
  const text = readFileSync(join(root, BUNDLED_VERSIONS_FILE), 'utf8')
  const versions = new Map(Object.entries(JSON.parse(text) as Record<string, string[]>))
  const found = new Map<string, string | null>()
  // A cached search of node_modules: `findPackage` would make a node's start a tenth longer.
  const find = (name: string, folder: string): string | null => {
    const path = `${folder}/node_modules/${name}`
    if (!found.has(path)) {
      const parent = dirname(folder)
      if (existsSync(path)) found.set(path, realpathSync.native(path))
      else found.set(path, parent === folder ? null : find(name, parent))
    }
    return found.get(path) ?? null
  }
  const foldersBelow = (folder: string, manifest = manifestOf(folder)): string[] =>
    dependenciesOf(manifest).flatMap((name) => find(name, folder) ?? [])
  const direct = new Set(foldersBelow(root))
  const folders = new Set(direct)
  const unused: UnusedPackage[] = []
  // The loop also visits the folders that it adds.
  for (const folder of folders) {
    const manifest = manifestOf(folder)
    const { name, version: installed } = manifest
    const bundled = versions.get(name)
    if (bundled === undefined) continue
    if (!bundled.includes(installed))
      unused.push({ name, installed, bundled, isDirect: direct.has(folder) })
    for (const below of foldersBelow(folder, manifest)) folders.add(below)
  }
  return unused
}
