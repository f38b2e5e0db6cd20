/** Lists the files of an installation that a node may load while it runs. */
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

/**
 * Packages that stay outside the bundle. They need files next to their own, load on demand, or
 * share their state with the program around the library.
 */
export const UNBUNDLED_PACKAGES: readonly string[] = [
  '@duckdb/node-api',
  '@duckdb/node-bindings',
  '@opentelemetry/api',
  'koffi',
  'libpg-query',
  'pino',
  'pino-pretty',
  'systeminformation',
  'yaml',
]

/**
 * Modules that a node starts or loads by their path. Each has a bundle of its own under this name,
 * and the build replaces the module in `dist` with an import of that bundle.
 */
export const SEPARATE_BUNDLES: Readonly<Record<string, string>> = {
  engine: 'engines/processes/child/main.js',
  parser: 'engines/postgres/statements/parser-worker.js',
  s3: 'databases/archive/stores/s3-client.js',
}

const DASHBOARD_PACKAGES = ['d3-force', 'eventsource-parser', 'uplot']
const OWN_PATHS = [
  'package.json',
  'dist/build.txt',
  'dist/bundle',
  'dist/monitoring/dashboard/page',
  ...Object.values(SEPARATE_BUNDLES).map((path) => `dist/${path}`),
]
const neverLoaded = /^(node_modules|tests?|docs|benchmarks?|browser)$|\.(map|md|[cm]?ts)$/

export interface BuildFile {
  readonly source: string
  /** The path below the root of a copy. */
  readonly path: string
  readonly sizeBytes: number
  /** Changes whenever the file is written or replaced. */
  readonly version: string
}

/** @throws the error of the file system, such as ENOENT in the middle of an installation */
export function listBuildFiles(root: string): BuildFile[] {
  return [
    ...OWN_PATHS.filter((path) => existsSync(join(root, path))).flatMap((path) =>
      filesAt(join(root, path), path),
    ),
    ...packageFiles([...UNBUNDLED_PACKAGES, ...DASHBOARD_PACKAGES], root, '', new Map()),
  ]
}

function filesAt(source: string, path: string): BuildFile[] {
  const status = statSync(source)
  if (!status.isDirectory())
    return [{ source, path, sizeBytes: status.size, version: `${status.ino}:${status.mtimeMs}` }]
  const isNeeded = (name: string): boolean =>
    !neverLoaded.test(name) ||
    (path === 'dist/bundle' && name.endsWith('.map') && process.sourceMapsEnabled)
  return readdirSync(source)
    .filter(isNeeded)
    .flatMap((name) => filesAt(`${source}/${name}`, `${path}/${name}`))
}

/**
 * Lists packages and their dependencies. Each goes into `node_modules` of the package that needs
 * it, so the copy works whichever layout the package manager has chosen.
 * @param above the source folders of the packages that the copy has further up, by name
 */
function packageFiles(
  names: readonly string[],
  dependent: string,
  dependentPath: string,
  above: ReadonlyMap<string, string>,
): BuildFile[] {
  const needed = names.flatMap((name) => {
    const source = findPackage(name, dependent)
    return source === null || above.get(name) === source ? [] : [[name, source] as const]
  })
  const visible = new Map([...above, ...needed])
  return needed.flatMap(([name, source]) => {
    const path = join(dependentPath, 'node_modules', name)
    return [
      ...filesAt(source, path),
      ...packageFiles(dependenciesOf(manifestOf(source)), source, path, visible),
    ]
  })
}

/** Returns null for a package that is not installed, such as the binary for another system. */
function findPackage(name: string, dependent: string): string | null {
  const folders = createRequire(join(dependent, 'package.json')).resolve.paths(name) ?? []
  const found = folders.find((folder) => existsSync(join(folder, name, 'package.json')))
  return found === undefined ? null : realpathSync(join(found, name))
}

interface Manifest {
  readonly name: string
  readonly version: string
  readonly dependencies?: object
  readonly optionalDependencies?: object
  readonly overrides?: object
  readonly resolutions?: object
  readonly pnpm?: { readonly overrides?: object }
}

export function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
}

export function dependenciesOf({ dependencies, optionalDependencies }: Manifest): string[] {
  return Object.keys({ ...dependencies, ...optionalDependencies })
}
