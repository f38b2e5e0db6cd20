/**
 * Makes the package, installs it in an empty folder as a user would, and uses it: the command, a
 * node with a query, the library, its types. Meanwhile it installs the last commit globally from
 * its git URL.
 *
 *     npm run package [-- --node PATH --json]
 *
 * Prints its size, what an installation takes, and how long its commands take to start. Exits 1
 * when anything of it fails, or when the package holds what is of no use to its users.
 */
import { execFile, spawn } from 'node:child_process'
import { existsSync, globSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { readFlags } from '../flags.ts'
import { expectFeatures } from './package-features.ts'

const usage = `npm run package [-- flags]

  --node PATH  the Node that runs the installed package; default: this one
  --json       figures as JSON`
const { values: flags } = readFlags(usage, {
  options: {
    node: { type: 'string', default: process.execPath },
    json: { type: 'boolean', default: false },
  },
})
const run = promisify(execFile)
const repository = fileURLToPath(new URL('../..', import.meta.url))
const folder = await mkdtemp(join(tmpdir(), 'reedbase-package-'))
const app = join(folder, 'app')
const rdb = join(app, 'node_modules/.bin/rdb')
const say = (line: string): void => {
  process.stderr.write(`${line}\n`)
}
const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`
const usersNode = resolve(flags.node)
const env = {
  ...process.env,
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  PATH: `${dirname(usersNode)}:${process.env['PATH'] ?? ''}`,
}

interface PackedFile {
  readonly path: string
  readonly size: number
}

/** What only whoever works on the package has a use for. */
const devFile =
  /^(src|test|scripts|\.ci)\/|^(?!dist\/bundle\/).*\.map$|\.tsbuildinfo$|(^|\/)tsconfig.*\.json$|\.test\./

/** Builds and installs the last commit as `npm install -g` does it for a git URL. */
async function installFromGit(): Promise<void> {
  if (!existsSync(join(repository, '.git'))) {
    say('SKIPPED: this is no git checkout, so the installation from a git URL is not tested')
    return
  }
  const prefix = join(folder, 'from-git')
  const url = `git+${pathToFileURL(repository).href}`
  await run('npm', ['install', '-g', '--prefix', prefix, '--prefer-offline', url], {
    cwd: folder,
    env,
    maxBuffer: 64 << 20,
  })
  await expectQuery(join(prefix, 'bin/rdb'), join(folder, 'git-app'))
}

async function main(): Promise<void> {
  const outcomes = await Promise.allSettled([installFromFile(), installFromGit()])
  const [fromFile] = outcomes
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  if (fromFile.status === 'fulfilled') await report(fromFile.value)
}

interface Sizes {
  readonly packageBytes: number
  readonly unpackedBytes: number
  readonly files: number
  readonly installedBytes: number
}

async function installFromFile(): Promise<Sizes> {
  say('packing')
  // The installation from git tests a clean build, so an up-to-date one will do here.
  await run(process.execPath, ['scripts/build/main.mjs', '--if-stale'], { cwd: repository })
  const { stdout } = await run(
    'npm',
    ['pack', '--ignore-scripts', '--json', '--pack-destination', folder],
    {
      cwd: repository,
      env,
      maxBuffer: 64 << 20,
    },
  )
  const [packed] = JSON.parse(stdout.slice(stdout.indexOf('[\n'))) as ReadonlyArray<{
    readonly filename: string
    readonly size: number
    readonly unpackedSize: number
    readonly files: readonly PackedFile[]
  }>
  if (packed === undefined) throw new Error('npm pack made nothing')
  const paths = packed.files.map(({ path }) => path)
  const protos = globSync('src/**/*.proto', { cwd: repository })
  expect(
    'reading the .proto files',
    protos.every((path) => paths.includes(path)),
  )
  const odd = paths.filter((path) => devFile.test(path) && !protos.includes(path))
  if (odd.length > 0)
    throw new Error(
      `the package holds development files: ${odd.slice(0, 5).join(', ')}${odd.length > 5 ? ` and ${odd.length - 5} more` : ''}`,
    )

  say('installing it in an empty folder')
  await mkdir(app)
  await writeFile(
    join(app, 'package.json'),
    JSON.stringify({ name: 'app', private: true, type: 'module' }),
  )
  await run('npm', ['install', join(folder, packed.filename)], {
    cwd: app,
    env,
    maxBuffer: 64 << 20,
  })
  const { stdout: size } = await run('du', ['-sk', 'node_modules'], { cwd: app })
  const installedBytes = Number.parseInt(size, 10) * 1024
  expect('reading the licences', paths.includes('dist/bundle/LICENSES.txt'))
  expect('reading the source maps', paths.includes('dist/bundle/main.js.map'))

  say('installing it globally')
  const tarball = join(folder, packed.filename)
  const installed = await run(
    'npm',
    [
      'install',
      '-g',
      '--prefix',
      join(folder, 'global'),
      '--prefer-offline',
      '--loglevel=error',
      tarball,
    ],
    { cwd: folder, env, maxBuffer: 64 << 20 },
  )
  expect('a quiet installation', installed.stderr === '')
  const everywhere = await run(join(folder, 'global/bin/rdb'), ['--help'], { cwd: '/', env })
  expect('rdb from any folder', everywhere.stdout.includes('Usage: rdb'))

  say('uninstalling it under a running node')
  await expectQuery(join(folder, 'global/bin/rdb'), join(folder, 'global-app'), async () => {
    const args = ['uninstall', '-g', '--prefix', join(folder, 'global'), 'reedbase-mesh']
    await run('npm', args, { cwd: folder, env })
    return rdb
  })

  say('linking the checkout')
  const linked = join(folder, 'linked')
  await mkdir(join(linked, 'lib'), { recursive: true })
  await run('npm', ['link', '--ignore-scripts'], {
    cwd: repository,
    env: { ...env, npm_config_prefix: linked, npm_config_global_prefix: linked },
  })
  const ofCheckout = await run(join(linked, 'bin/rdb'), ['--help'], { cwd: '/', env })
  expect('the linked rdb', ofCheckout.stdout.includes('Usage: rdb'))

  say('the command')
  const { version } = JSON.parse(await readFile(join(repository, 'package.json'), 'utf8')) as {
    readonly version: string
  }
  const { stdout: versionLine } = await run(rdb, ['version'], { cwd: app, env })
  expect('rdb version', versionLine.includes(version))
  expect('the build', versionLine.includes('build') === existsSync(join(repository, '.git')))
  await expectQuery(rdb, app, async () => {
    await run(rdb, ['restart'], { cwd: app, env })
    return rdb
  })

  say('features that load on demand')
  await expectFeatures(app, 'command', env)
  await expectFeatures(app, 'library', env)

  say('the library and its types')
  await writeFile(
    join(app, 'use.ts'),
    `import { createNode, MeshError, type MeshNode, type QueryResult } from 'reedbase-mesh'
const node: MeshNode = await createNode({ dataDir: 'library', listen: '127.0.0.1:0', databases: { numbers: './data/numbers' } })
const result: QueryResult = await node.query('SELECT max(prime) AS most FROM primes', { database: 'numbers' })
for await (const row of result.rows()) console.log(row)
await node.stop('done')
export const isError = (error: unknown): boolean => error instanceof MeshError
`,
  )
  // Only the module system is set, for the await at the top level. The app has no @types/node.
  const tsc = join(repository, 'node_modules/typescript/bin/tsc')
  await run(process.execPath, [tsc, '--strict', '--module', 'nodenext', 'use.ts'], {
    cwd: app,
    env,
  }).catch((error: unknown) => {
    throw new Error(
      `the types do not compile:\n${(error as { readonly stdout: string }).stdout.slice(0, 4_000)}`,
    )
  })
  expect(
    'the library',
    (await run(usersNode, ['use.js'], { cwd: app, env })).stdout.includes('most: 5'),
  )

  say('another version of a bundled package')
  const manifest = join(app, 'node_modules/pg/package.json')
  const pg = JSON.parse(await readFile(manifest, 'utf8')) as object
  await writeFile(manifest, JSON.stringify({ ...pg, version: '99.0.0' }))
  const log = await withNode(rdb, app, () => Promise.resolve())
  expect('the warning of an override', /"warn".* pg [\d.]+, not 99\.0\.0/.test(log))

  return {
    packageBytes: packed.size,
    unpackedBytes: packed.unpackedSize,
    files: packed.files.length,
    installedBytes,
  }
}

async function report(sizes: Sizes): Promise<void> {
  const figures = {
    ...sizes,
    bareNodeMs: await quickest(usersNode, ['-e', '0']),
    versionMs: await quickest(rdb, ['version']),
    helpMs: await quickest(rdb, ['--help']),
  }
  if (flags.json) process.stdout.write(`${JSON.stringify(figures)}\n`)
  else {
    process.stdout.write(
      `package ${megabytes(figures.packageBytes)}, unpacked ${megabytes(figures.unpackedBytes)} in ${figures.files} files, installed with its dependencies ${megabytes(figures.installedBytes)}\n`,
    )
    process.stdout.write(
      `start-up, the quickest of five: node -e 0 ${Math.round(figures.bareNodeMs)} ms, rdb version ${Math.round(figures.versionMs)} ms, rdb --help ${Math.round(figures.helpMs)} ms\n`,
    )
  }
}

function expect(what: string, holds: boolean): void {
  if (!holds) throw new Error(`${what} does not work from the package`)
}

/**
 * Starts a node with a small database in the folder, and queries it.
 * @param meanwhile runs between the two, and returns the command for the query
 */
async function expectQuery(
  command: string,
  cwd: string,
  meanwhile?: () => Promise<string>,
): Promise<void> {
  await mkdir(join(cwd, 'data/numbers'), { recursive: true })
  await writeFile(join(cwd, 'data/numbers/primes.csv'), 'n,prime\n1,2\n2,3\n3,5\n')
  await withNode(command, cwd, async () => {
    const answered = await run(
      (await meanwhile?.()) ?? command,
      ['db:query', 'numbers', 'SELECT sum(prime) AS total FROM primes', '--format', 'json'],
      { cwd, env },
    )
    expect('a query', answered.stdout.includes('10'))
  })
}

/** Returns the node's log. */
async function withNode(command: string, cwd: string, use: () => Promise<void>): Promise<string> {
  const node = spawn(
    command,
    [
      'start',
      '--listen',
      '127.0.0.1:0',
      '--http-listen',
      'off',
      '--postgres-listen',
      'off',
      '--data-dir',
      '.reedbase',
      '--db',
      'numbers=./data/numbers',
      '--log-format',
      'json',
    ],
    { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] },
  )
  const ended = new Promise<number | null>((resolve) => node.once('exit', resolve))
  let log = ''
  try {
    await new Promise<void>((resolve, reject) => {
      node.stdout.setEncoding('utf8').on('data', (text: string) => {
        log += text
        if (log.includes('listens on')) resolve()
      })
      void ended.then((code) => {
        reject(new Error(`the node ended with ${code}: ${log}`))
      })
    })
    await use()
  } finally {
    node.kill('SIGTERM')
  }
  expect('stopping', (await ended) === 0)
  return log
}

async function quickest(command: string, args: readonly string[]): Promise<number> {
  let bestMs = Infinity
  for (let i = 0; i < 5; i++) {
    const startedMs = performance.now()
    await run(command, [...args], { cwd: app, env })
    bestMs = Math.min(bestMs, performance.now() - startedMs)
  }
  return bestMs
}

try {
  await main()
} catch (error) {
  say(`package: ${error instanceof Error ? error.message : String(error)}`)
  process.exitCode = 1
} finally {
  await rm(folder, { recursive: true, force: true })
}
