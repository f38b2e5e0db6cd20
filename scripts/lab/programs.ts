/**
 * The two programs that the lab compares: how each is started on a host, and how its log is read.
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { addressOf } from './addresses.ts'
import { type Claim, claimOfEvent } from './event-judge.ts'
import { CHECKOUT } from './lab-node.ts'
import type { Said, Sighting } from './sightings.ts'

export type System = 'mesh' | 'serf'

export interface Program {
  readonly system: System
  readonly port: number
  readonly leaveSignal: NodeJS.Signals
  /**
   * `isNew`: as a host that has never been here, without what an earlier process has left on its
   * disk.
   */
  command(
    host: number,
    addresses: { readonly own: string; readonly seed: string | null; readonly isNew: boolean },
  ): readonly string[]
  /** Null for a line that says nothing about a member. */
  read(line: string): Said | null
}

const rdbOf = (checkout: string): string => join(checkout, 'bin', 'rdb.js')

/** Generates the cluster key that all hosts of a mesh share. */
export function createMeshKey(folder: string, checkout = CHECKOUT): void {
  const keyFolder = join(folder, 'key')
  execFileSync(process.execPath, [rdbOf(checkout), 'keys:generate', '--data-dir', keyFolder], {
    stdio: 'ignore',
  })
}

/** The data folder of a host, with the key of its mesh. */
export function prepareDataDir(folder: string, host: number, isNew: boolean): string {
  const dataDir = join(folder, nameOf(host))
  if (isNew) rmSync(dataDir, { recursive: true, force: true })
  if (!existsSync(dataDir)) {
    mkdirSync(dataDir, { recursive: true, mode: 0o700 })
    copyFileSync(join(folder, 'key', 'keyring'), join(dataDir, 'keyring'))
  }
  return dataDir
}

/** Creates a host's copy of a small database, and returns its path. */
export function prepareDatabase(folder: string, host: number): string {
  const path = join(folder, `${nameOf(host)}-numbers`)
  mkdirSync(path, { recursive: true })
  writeFileSync(join(path, 'primes.csv'), 'n,prime\n1,2\n2,3\n')
  return path
}

/** The first `dataNodes` hosts get a database, which makes the others application nodes. */
export function createMeshProgram(folder: string, dataNodes = 0, checkout = CHECKOUT): Program {
  createMeshKey(folder, checkout)
  return {
    system: 'mesh',
    port: 7400,
    leaveSignal: 'SIGTERM',
    read: readMeshLine,
    command: (host, { seed, isNew }) => [
      process.execPath,
      rdbOf(checkout),
      'start',
      '--data-dir',
      prepareDataDir(folder, host, isNew),
      '--name',
      nameOf(host),
      '--listen',
      '0.0.0.0:7400',
      '--membership-preset',
      'lan',
      '--log-format',
      'json',
      ...(host < dataNodes ? ['--db', `numbers=${prepareDatabase(folder, host)}`] : []),
      ...(seed === null ? [] : ['--seed', `${seed}:7400`]),
    ],
  }
}

/** Puts the lab's addresses where the documentation has 10.0.0.1, 10.0.0.2 and so on. */
export function withLabAddresses(text: string): string {
  return text.replaceAll(/\b10\.0\.0\.(\d+)\b/g, (_all, last: string) =>
    addressOf(Number(last) - 1),
  )
}

/** A node as docs/deploy sets it up: all options but its name come from reedbase.yaml there. */
export function createDeployedProgram(folder: string): Program {
  const path = new URL('../../docs/deploy/reedbase.yaml', import.meta.url)
  const config = withLabAddresses(readFileSync(path, 'utf8'))
  return {
    ...createMeshProgram(folder),
    command: (host, { isNew }) => {
      const dataDir = prepareDataDir(folder, host, isNew)
      writeFileSync(join(dataDir, 'reedbase.yaml'), config, { mode: 0o600 })
      const flags = ['--data-dir', dataDir, '--name', nameOf(host), '--log-format', 'json']
      return [process.execPath, rdbOf(CHECKOUT), 'start', ...flags]
    },
  }
}

export function createSerfProgram(folder: string): Program {
  mkdirSync(folder, { recursive: true })
  // Encrypted, as the mesh is.
  const configPath = join(folder, 'serf.json')
  writeFileSync(configPath, JSON.stringify({ encrypt_key: randomBytes(32).toString('base64') }))
  return {
    system: 'serf',
    port: 7946,
    leaveSignal: 'SIGINT',
    read: readSerfLine,
    command: (host, { own, seed }) => [
      'serf',
      'agent',
      `-node=${nameOf(host)}`,
      `-bind=${own}:7946`,
      '-rpc-addr=127.0.0.1:7373',
      '-profile=lan',
      '-log-level=info',
      `-config-file=${configPath}`,
      ...(seed === null ? [] : [`-join=${seed}:7946`]),
    ],
  }
}

export function nameOf(host: number): string {
  return `host${host}`
}

const hostPattern = /^host(\d+)$/

const meshSightings: Readonly<Record<string, Sighting>> = {
  'member-joined': 'joined',
  'member-suspected': 'suspected',
  'member-refuted': 'refuted',
  'member-failed': 'failed',
  'member-left': 'left',
}

export function readMeshLine(line: string): Said | null {
  // Most lines are no events: they are not worth parsing, and a last line that a SIGKILL cut short
  // does not parse.
  if (!line.includes('"event"') || !line.endsWith('}')) return null
  const { event } = JSON.parse(line) as { event?: { type?: string; record?: { name?: string } } }
  const what = meshSightings[event?.type ?? '']
  const host = hostPattern.exec(event?.record?.name ?? '')?.[1]
  return what === undefined || host === undefined ? null : { what, about: Number(host) }
}

interface LogLine {
  readonly msg?: string
  readonly stalledMs?: number
  readonly event?: { type: string; reason: string; record?: { name: string } }
}

/** Returns what a line of this project's log claims about membership, or null. */
export function readMeshClaim(line: string): Claim | null {
  if (!line.startsWith('{') || !line.endsWith('}')) return null
  const { msg = '', event, stalledMs } = JSON.parse(line) as LogLine
  if (stalledMs !== undefined) return { what: 'stalled', forMs: stalledMs }
  if (event?.type === 'quorum-lost') return { what: 'quorum-lost' }
  if (msg.startsWith('joined through')) return { what: 'joined-through' }
  if (msg === 'the probation of this node is over') return { what: 'probation-over' }
  const member = hostPattern.exec(event?.record?.name ?? '')?.[1]
  if (event !== undefined && member !== undefined) return claimOfEvent(event, Number(member))
  const [, target, route] = /^queries to host(\d+) (.*)/.exec(msg) ?? []
  if (route === undefined) return null
  const about = Number(target)
  const [, via, why] = /^go via (\S+): (.*)/.exec(route) ?? []
  if (via === undefined)
    return { what: route === 'go directly again' ? 'direct' : 'unreachable', about }
  return { what: why === 'the direct path is broken' ? 'detour' : 'relayed', about, detail: via }
}

const serfSightings: Readonly<Record<string, Sighting>> = {
  Join: 'joined',
  Failed: 'failed',
  Leave: 'left',
}

export function readSerfLine(line: string): Said | null {
  const event = /serf: EventMember(Join|Failed|Leave): host(\d+) /.exec(line)
  if (event !== null)
    return { what: serfSightings[event[1] ?? ''] ?? 'joined', about: Number(event[2]) }
  const suspect = /memberlist: Suspect host(\d+) has failed/.exec(line)
  return suspect === null ? null : { what: 'suspected', about: Number(suspect[1]) }
}
