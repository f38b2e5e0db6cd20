/** Builds a released version out of the git history, and starts its nodes beside those of today. */
import { execFile, execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, open, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type CommandResult, NodeProcess, type TestMesh } from '../support/processes/nodes.ts'
import { recordedSettings, RELEASED_COMMITS } from './recordings.ts'

const repository = fileURLToPath(new URL('../..', import.meta.url))
const run = promisify(execFile)
/** A release never changes, so all checkouts of a user share its build. */
const BUILDS = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'reedbase-releases')

/** False in a shallow clone. */
export function hasCommit(commit: string): boolean {
  try {
    execFileSync('git', ['cat-file', '-e', `${commit}^{commit}`], {
      cwd: repository,
      stdio: 'ignore',
    })
    return true
  } catch {
    return false
  }
}

export class OldVersion {
  readonly #folder: string
  readonly #env: NodeJS.ProcessEnv

  private constructor(folder: string, env: NodeJS.ProcessEnv) {
    this.#folder = folder
    this.#env = env
  }

  /** Builds the version, unless an earlier run has done so. */
  static async build(version: string): Promise<OldVersion> {
    const commit = RELEASED_COMMITS[version]
    if (commit === undefined) throw new Error(`${version} is no release`)
    const folder = join(BUILDS, commit)
    if (!existsSync(folder)) await buildInto(folder, commit)
    return new OldVersion(folder, await environmentOf(version))
  }

  /** The built checkout. */
  get folder(): string {
    return this.#folder
  }

  /** Runs a command of the old version; `dataDir` may be that of a node of today. */
  async rdb([command = '', ...args]: readonly string[], dataDir: string): Promise<CommandResult> {
    const line = [this.#rdbPath, command, '--data-dir', dataDir, ...args]
    const child = spawn(process.execPath, line, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: this.#env,
    })
    let stdout = ''
    let stderr = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      stdout += text
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr += text
    })
    const code = await new Promise<number | null>((resolve, reject) =>
      child.once('error', reject).once('close', resolve),
    )
    return { code, stdout, stderr }
  }

  /** Starts a node in the folder of `mesh`, which stops it. It has the key of the mesh. */
  async start(mesh: TestMesh, name: string, args: readonly string[]): Promise<NodeProcess> {
    const dataDir = join(mesh.folder, name, '.reedbase')
    await mkdir(dataDir, { recursive: true, mode: 0o700 })
    await copyFile(join(mesh.folder, 'key', 'keyring'), join(dataDir, 'keyring'))
    const logPath = join(mesh.folder, name, 'log.jsonl')
    const log = await open(logPath, 'a', 0o600)
    const child = spawn(
      process.execPath,
      [
        this.#rdbPath,
        'start',
        '--name',
        name,
        '--data-dir',
        dataDir,
        '--listen',
        '127.0.0.1:0',
        '--http-listen',
        'off',
        ...args,
      ],
      { stdio: ['ignore', log.fd, log.fd], env: this.#env },
    )
    await log.close()
    const node = new NodeProcess(name, dataDir, logPath, child)
    mesh.nodes.push(node)
    return node
  }

  get #rdbPath(): string {
    return join(this.#folder, 'bin/rdb.js')
  }
}

/** The folder appears only with a whole build, so that runs can be interrupted, or overlap. */
async function buildInto(folder: string, commit: string): Promise<void> {
  process.stderr.write(`building the release ${commit.slice(0, 8)} in ${folder}\n`)
  await mkdir(BUILDS, { recursive: true })
  const cwd = await mkdtemp(`${folder}-`)
  try {
    const archive = join(cwd, 'source.tar')
    await run('git', ['archive', '--output', archive, commit], { cwd: repository })
    await run('tar', ['-xf', archive], { cwd })
    await rm(archive)
    // With its own libraries, above all its own DuckDB.
    const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund']
    await run('npm', ['ci', ...flags], { cwd })
    await skipTypes(join(cwd, 'tsconfig.build.json'))
    await run('npm', ['run', 'build'], { cwd })
    if (!existsSync(folder)) await rename(cwd, folder)
  } finally {
    await rm(cwd, { recursive: true, force: true })
  }
}

/** Types take most of the time of a build, and do not change the program. */
async function skipTypes(path: string): Promise<void> {
  const config = JSON.parse(await readFile(path, 'utf8')) as { compilerOptions: object }
  // Such a build checks no types anyway, and needs its declarations.
  if ('noCheck' in config.compilerOptions) return
  Object.assign(config.compilerOptions, { noCheck: true, declaration: false, sourceMap: false })
  await writeFile(path, JSON.stringify(config))
}

/** Without the variables that the version does not know. */
async function environmentOf(version: string): Promise<NodeJS.ProcessEnv> {
  const { NAMES } = await recordedSettings(version)
  const known = Object.values(NAMES).map(({ variable }) => variable)
  return Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !name.startsWith('REEDBASE_') || known.includes(name),
    ),
  )
}
