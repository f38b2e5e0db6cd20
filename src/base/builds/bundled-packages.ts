/**
 * Compares the installed packages with those in the bundle. An override or `npm audit fix` changes
 * only the installed ones, so it would silence an audit while the old code runs.
 */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errorMessage } from '../errors.ts'
import type { Log } from '../log.ts'
import { dependenciesOf, manifestOf } from './build-files.ts'
import { installedAt } from './kept-build.ts'

/** The file in which the build lists the versions of the bundled packages. */
export const BUNDLED_VERSIONS_FILE = 'dist/bundle/packages.json'

/**
 * Why an installed package differs from the bundled one.
 * - `override`: it is a direct dependency, which is pinned, or the project overrides it.
 * - `update`: it was replaced after this package was installed, as `npm audit fix` does.
 * - `drift`: it came with this package, because its dependent allows a range of versions.
 */
type Cause = 'override' | 'update' | 'drift'

export interface PackagesNotice {
  /** `debug`: the user has changed no package, so only `rdb doctor` shows the notice. */
  readonly level: 'debug' | 'info' | 'warn'
  readonly text: string
  readonly nextStep: string
  /** Every package that differs, also those which `text` leaves out. */
  readonly packages: readonly string[]
}

interface UnusedPackage {
  readonly name: string
  readonly installed: string
  readonly bundled: readonly string[]
  readonly cause: Cause
}

/** `npm update` replaces dozens of packages, whose names would bury other warnings. */
const UPDATED_NAMED_MAX = 3
/** A slow installation writes its last package this long after its first. */
const INSTALLATION_MS_MAX = 10 * 60_000
/** npm creates the folders of one installation within this time. */
const NPM_FOLDERS_MS_MAX = 2_000

export function logUnusedPackages(log: Pick<Log, 'debug' | 'info' | 'warn'>): void {
  const notice = unusedPackagesNotice()
  if (notice === null) return
  const { level, text, ...fields } = notice
  log[level](fields, text)
}

/** Names the installed packages that differ from the bundled ones; null if none does. */
export function unusedPackagesNotice(root = installedAt()): PackagesNotice | null {
  try {
    const unused = root === null ? [] : findUnusedPackages(root)
    return unused.length === 0 ? null : noticeOf(unused)
  } catch (error) {
    return {
      level: 'warn',
      text: `The installed packages cannot be compared with the bundled ones: ${errorMessage(error)}`,
      nextStep: 'Let the installation finish, or repeat it.',
      packages: [],
    }
  }
}

function noticeOf(unused: readonly UnusedPackage[]): PackagesNotice {
  const causedBy = (wanted: Cause): string[] =>
    describe(unused.filter(({ cause }) => cause === wanted))
  const [overridden, updated] = [causedBy('override'), causedBy('update')]
  const packages = [...overridden, ...updated, ...causedBy('drift')]
  const nextStep =
    'If you need the installed versions, build the package with them: see SECURITY.md.'
  if (overridden.length === 0 && updated.length === 0) {
    const count =
      packages.length === 1 ? '1 indirect dependency' : `${packages.length} indirect dependencies`
    const text = `The installation has other versions of ${count} than the bundle that runs, which is normal.`
    return { level: 'debug', text, nextStep, packages }
  }
  const unnamed = updated.length - UPDATED_NAMED_MAX
  const named = [
    ...overridden,
    ...updated.slice(0, UPDATED_NAMED_MAX),
    ...(unnamed > 0 ? [`and ${unnamed} more, which rdb doctor --json lists`] : []),
  ]
  return {
    level: overridden.length > 0 ? 'warn' : 'info',
    text: `Overrides and updates of packages do not reach the node, which runs the versions in its bundle: ${named.join('; ')}.`,
    nextStep,
    packages,
  }
}

function describe(packages: readonly UnusedPackage[]): string[] {
  const texts = packages.map(
    ({ name, installed, bundled }) => `${name} ${bundled.join(' and ')}, not ${installed}`,
  )
  return [...new Set(texts)]
}

/** Returns the folder of the project that has installed this package. */
function projectAround(root: string): string {
  return root.split('/node_modules/')[0] ?? root
}

/** Returns the names in the overrides of the project that has installed this package. */
function overridesAround(root: string): Set<string> {
  const project = projectAround(root)
  // A global installation has no project.
  if (!existsSync(join(project, 'package.json'))) return new Set()
  const { overrides, resolutions, pnpm } = manifestOf(project)
  // The keys of npm, Yarn and pnpm may have parents and versions around the name.
  const text = JSON.stringify([overrides, resolutions, pnpm?.overrides])
  // The text comes from the project's own package.json, and from no client or peer.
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
  const differing = new Map<string, Omit<UnusedPackage, 'cause'>>()
  // The loop also visits the folders that it adds.
  for (const folder of folders) {
    const manifest = manifestOf(folder)
    const { name, version: installed } = manifest
    const bundled = versions.get(name)
    if (bundled === undefined) continue
    if (!bundled.includes(installed)) differing.set(folder, { name, installed, bundled })
    for (const below of foldersBelow(folder, manifest)) folders.add(below)
  }
  const isLater = laterThanInstallation(
    root,
    [...direct].filter((folder) => !differing.has(folder)),
  )
  return [...differing].map(([folder, unused]) => {
    if (direct.has(folder) || overrides.has(unused.name)) return { ...unused, cause: 'override' }
    return { ...unused, cause: isLater(folder) ? 'update' : 'drift' }
  })
}

/**
 * Returns a function that says whether a package's folder was written after the installation. It
 * looks at folders, because files may keep the time of their archive or of a shared store.
 * @param pinned folders of packages that came with the installation, and that no update replaces
 */
function laterThanInstallation(
  root: string,
  pinned: readonly string[],
): (folder: string) => boolean {
  const bundle = statSync(dirname(join(root, BUNDLED_VERSIONS_FILE)))
  // npm creates all folders before it fills any. Other installers do so as the packages arrive.
  const isOfNpm = existsSync(join(projectAround(root), 'node_modules/.package-lock.json'))
  const createdMs = Math.max(...[root, ...pinned].map((folder) => statSync(folder).birthtimeMs))
  return (folder) => {
    const { mtimeMs, birthtimeMs } = statSync(folder)
    // A copy of the whole project has new birth times, and may keep the old times of change.
    const isCreatedLater = Math.min(birthtimeMs, mtimeMs) > createdMs + NPM_FOLDERS_MS_MAX
    return (isOfNpm && isCreatedLater) || mtimeMs > bundle.mtimeMs + INSTALLATION_MS_MAX
  }
}
