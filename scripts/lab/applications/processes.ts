/** Installs and runs the applications' programs. They end when the lab removes its folder. */
import { execFile, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { until } from '../../../test/support/processes/nodes.ts'
import { LabError } from '../lab-error.ts'

/** A node lets a write wait for a new primary for up to a minute. */
export const REQUEST_TIMEOUT_MS = 70_000
const SET_UP_TIMEOUT_MS = 600_000
const PAGES_PER_SECOND = 12

export interface Command {
  readonly file: string
  readonly args: readonly string[]
  readonly cwd?: string
  /** Added to the lab's own environment. */
  readonly env?: Readonly<Record<string, string>>
}

/** Resolves with the command's output. */
export async function run(
  { file, args, cwd, env }: Command,
  timeoutMs = SET_UP_TIMEOUT_MS,
): Promise<string> {
  const options = { cwd, env: { ...process.env, ...env }, timeout: timeoutMs }
  try {
    return (await promisify(execFile)(file, args, options)).stdout
  } catch (cause) {
    const { stdout, stderr, code, signal } = cause as Record<string, string | null>
    const output = `${stdout}${stderr}`.trim().slice(-2000)
    throw new LabError(`${file} ended with ${code ?? signal}: ${output}`, { cause })
  }
}

export async function installDebianPackages(names: readonly string[]): Promise<void> {
  const states = await run({
    file: 'dpkg-query',
    args: ['--show', '--showformat=${db:Status-Status} ', ...names],
  }).catch(() => 'unknown')
  if (states === 'installed '.repeat(names.length)) return
  const args = ['install', '-y', '--no-install-recommends', ...names]
  if (process.getuid?.() !== 0)
    throw new LabError(`packages are missing; run as root: apt-get ${args.join(' ')}`)
  process.stderr.write(`installing ${names.join(', ')}\n`)
  await run({ file: 'apt-get', args: ['update'] })
  await run({ file: 'apt-get', args, env: { DEBIAN_FRONTEND: 'noninteractive' } })
}

/** Starts a web server that logs into the current folder, and waits until it answers at the URL. */
export async function serve(name: string, url: string, command: Command): Promise<void> {
  const { file, args, cwd, env } = command
  const logPath = `${name}-${new URL(url).port}.log`
  const log = openSync(logPath, 'a')
  const child = spawn(file, args, {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', log, log],
  })
  closeSync(log)
  child.unref()
  const answers = async (): Promise<boolean> => {
    if (child.exitCode !== null || child.signalCode !== null)
      throw new LabError(`${name} ended at its start: ${readFileSync(logPath, 'utf8')}`)
    return (await request(url, {}).catch(() => null)) !== null
  }
  await until(`${name} to start`, answers, SET_UP_TIMEOUT_MS)
}

/** Sends a GET, or a POST with the body as JSON. */
export async function request(
  url: string,
  headers: Readonly<Record<string, string>>,
  body?: object,
): Promise<{ readonly status: number; readonly text: string }> {
  const response = await fetch(url, {
    headers: { 'content-type': 'application/json', ...headers },
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
  })
  return { status: response.status, text: await response.text() }
}

/** Loads one second's pages. A slow machine takes longer, so the mix with writes stays the same. */
export async function loadPages(load: (index: number) => Promise<unknown>): Promise<void> {
  for (let index = 0; index < PAGES_PER_SECOND; index++)
    await Promise.all([load(index), delay(1000 / PAGES_PER_SECOND)])
}
