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
  /** Every package that differs, also those which `text` only counts. */
  readonly packages: readonly string[]
}

interface UnusedPackage {
  readonly name: string
  readonly installed: string
  readonly bundled: readonly string[]
  /** Direct dependencies are pinned, so only the user changes them. Others also drift. */
  readonly isOverridden: boolean
}

/** Dozens of indirect packages differ in a fresh installation, and would bury other warnings. */
const DRIFTED_NAMED_MAX = 3

export function logUnusedPackages(log: Pick<Log, 'info' | 'warn'>): void {
  const notice = unusedPackagesNotice()
  if (notice === null) return
  const { level, text, ...fields } = notice
  log[level](fields, text)
}

/** Names the installed packages that differ from the bundled ones; null if none does. */
export function unusedPackagesNotice(root = installedAt()): PackagesNotice | null {
  try {
    const unused = root === null ? [] : findUnusedPackages(root)
    if (unused.length === 0) return null
    const overridden = describe(unused.filter(({ isOverridden }) => isOverridden))
    const drifted = describe(unused.filter(({ isOverridden }) => !isOverridden))
    const counted = `${drifted.length} indirect ones, which rdb logs --json lists`
    const named = [...overridden, ...(drifted.length > DRIFTED_NAMED_MAX ? [counted] : drifted)]
    return {
      level: overridden.length > 0 ? 'warn' : 'info',
      text: `The node runs its bundled packages, not the installed ones: ${named.join('; ')}.`,
      nextStep: 'If you need the installed versions, build the package with them: see SECURITY.md.',
      packages: [...overridden, ...drifted],
    }
  } catch (error) {
    return {
      level: 'warn',
      text: `The installed packages cannot be compared with the bundled ones: ${errorMessage(error)}`,
      nextStep: 'Let the installation finish, or repeat it.',
      packages: [],
    }
  }
}

function describe(packages: readonly UnusedPackage[]): string[] {
  const texts = packages.map(
    ({ name, installed, bundled }) => `${name} ${bundled.join(' and ')}, not ${installed}`,
  )
  return [...new Set(texts)]
}

/** Returns the names in the overrides of the project that has installed this package. */
function overridesAround(root: string): Set<string> {
  const [project = root] = root.split('/node_modules/')
  // A global installation has no project.
  if (!existsSync(join(project, 'package.json'))) return new Set()
  const { overrides, resolutions, pnpm } = manifestOf(project)
  // The keys of npm, Yarn and pnpm may have parents and versions around the name.
  const text = JSON.stringify([overrides, resolutions, pnpm?.overrides])
  // The text is a file of this build.
  // eslint-disable-next-line regexp/no-super-linear-move
  return new Set(text.match(/(?:@[a-z][\w.-]*\/)?[a-z][\w.-]*(?=(?:@[^"]*)?":)/gi))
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
  const overrides = overridesAround(root)
  const unused: UnusedPackage[] = []
  // The loop also visits the folders that it adds.
  for (const folder of folders) {
    const manifest = manifestOf(folder)
    const { name, version: installed } = manifest
    const bundled = versions.get(name)
    if (bundled === undefined) continue
    if (!bundled.includes(installed))
      unused.push({
        name,
        installed,
        bundled,
        isOverridden: direct.has(folder) || overrides.has(name),
      })
    for (const below of foldersBelow(folder, manifest)) folders.add(below)
  }
  return unused
}
