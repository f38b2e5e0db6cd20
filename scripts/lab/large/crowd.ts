/** The processes of a large mesh, each with several nodes, and what their nodes report. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createWriteStream, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { NodeSettings } from '../../../src/node/config/node-settings.ts'
import { cpuSeconds } from '../../bench/node-process-figures.ts'
import { addressOf } from '../addresses.ts'
import { LabError } from '../lab-error.ts'
import type { LabNetwork } from '../network.ts'
import {
  createMeshKey,
  nameOf,
  prepareDatabase,
  prepareDataDir,
  readMeshLine,
} from '../programs.ts'
import { Sightings } from '../sightings.ts'
import type { NodeOrder } from './worker.ts'

const workerPath = fileURLToPath(new URL('worker.ts', import.meta.url))
/** Many nodes make much garbage, and the machine has no spare core to help with collecting it. */
const v8Flags = ['--max-semi-space-size=64', '--single-threaded-gc', '--expose-gc']
const firstPort = 7400
/** Sightings carry their own times, so looking rarely costs no precision. */
const lookMs = 25
const agreementMs = 120_000

interface Worker {
  readonly child: ChildProcessWithoutNullStreams
  readonly nodes: number[]
}

/** Totals of all running processes since their start. Packets within a host count, too. */
export interface Usage {
  readonly cpuSeconds: number
  /** With IP headers. */
  readonly sentBytes: number
  readonly sentPackets: number
  readonly sentDatagrams: number
  /** Ends of the TCP connections that are open now. */
  readonly connectionEnds: number
}

interface CrowdDeps {
  readonly network: LabNetwork
  readonly folder: string
  readonly logFolder: string | null
  /** Options of every node. */
  readonly settings: NodeSettings
  /** The nodes that have a database. */
  readonly dataNodes: readonly number[]
}

export class Crowd {
  readonly sightings = new Sightings()
  readonly #network: LabNetwork
  readonly #folder: string
  readonly #logFolder: string | null
  readonly #settings: NodeSettings
  readonly #dataNodes: readonly number[]
  readonly #workers = new Map<number, Worker>()

  constructor({ network, folder, logFolder, settings, dataNodes }: CrowdDeps) {
    this.#dataNodes = dataNodes
    this.#settings = settings
    this.#network = network
    this.#folder = folder
    this.#logFolder = logFolder
    createMeshKey(folder)
    if (logFolder !== null) mkdirSync(logFolder, { recursive: true })
  }

  /** The nodes that run. */
  get nodes(): number[] {
    return [...this.#workers.values()].flatMap(({ nodes }) => nodes)
  }

  /** Lets the process of a host load its modules ahead of its first node. */
  prepare(host: number): void {
    if (!this.#workers.has(host)) this.#launch(host)
  }

  /** Starts a node in the process of that host. It joins through node 0. */
  start(host: number, node: number): void {
    const { child, nodes } = this.#workers.get(host) ?? this.#launch(host)
    const order: NodeOrder = {
      node,
      settings: {
        ...this.#settings,
        name: nameOf(node),
        dataDir: prepareDataDir(this.#folder, node, true),
        listen: `0.0.0.0:${firstPort + node}`,
        seeds: node === 0 ? [] : [`${addressOf(0)}:${firstPort}`],
        membership: { preset: 'lan' },
        ...(this.#dataNodes.includes(node) && {
          databases: { numbers: prepareDatabase(this.#folder, node) },
        }),
      },
    }
    nodes.push(node)
    child.stdin.write(`${JSON.stringify(order)}\n`)
  }

  /**
   * Makes all processes collect their garbage now. A heap of many nodes stops them all for seconds,
   * which no node with a process of its own would suffer.
   */
  collectGarbage(): void {
    for (const { child } of this.#workers.values()) child.stdin.write('\n')
  }

  /** Sends SIGKILL to the process of a host, and returns the nodes that were in it. */
  kill(host: number): number[] {
    const worker = this.#workers.get(host)
    this.#workers.delete(host)
    worker?.child.kill('SIGKILL')
    return worker?.nodes ?? []
  }

  /**
   * Returns false if the condition has not come true in time.
   * @throws LabError when a process has ended by itself
   */
  async until(condition: () => boolean, withinMs: number): Promise<boolean> {
    const endMs = performance.now() + withinMs
    while (!condition()) {
      for (const [host, { child }] of this.#workers)
        if (child.exitCode !== null || child.signalCode !== null)
          throw new LabError(`the process of host ${host} ended; --logs FOLDER keeps its output`)
      if (performance.now() > endMs) return false
      await delay(lookMs)
    }
    return true
  }

  /** @throws LabError unless all nodes soon see one another, and nobody else */
  async agreed(): Promise<void> {
    const { nodes } = this
    if (!(await this.until(() => this.sightings.isAgreed(nodes), agreementMs)))
      throw new LabError(`after ${agreementMs / 1000} s not all ${nodes.length} see one another`)
  }

  usage(): Usage {
    const pids = [...this.#workers.values()].map(({ child }) => child.pid ?? 0)
    const sum = (of: (pid: number) => number): number =>
      pids.reduce((total, pid) => total + of(pid), 0)
    return {
      cpuSeconds: sum(cpuSeconds),
      sentBytes: sum((pid) => networkCounter(pid, 'netstat', 'IpExt', 'OutOctets')),
      sentPackets: sum((pid) => networkCounter(pid, 'snmp', 'Ip', 'OutRequests')),
      sentDatagrams: sum((pid) => networkCounter(pid, 'snmp', 'Udp', 'OutDatagrams')),
      connectionEnds: sum((pid) => networkCounter(pid, 'snmp', 'Tcp', 'CurrEstab')),
    }
  }

  #launch(host: number): Worker {
    const [command = '', ...args] = this.#network.on(host, [
      process.execPath,
      ...v8Flags,
      workerPath,
    ])
    const child = spawn(command, args)
    // A write to a process that has ended fails; `until` reports the end.
    child.stdin.on('error', () => undefined)
    const log =
      this.#logFolder === null
        ? null
        : createWriteStream(join(this.#logFolder, `host${host}.log`), { flags: 'a' })
    for (const input of [child.stdout, child.stderr])
      createInterface({ input }).on('line', (line) => {
        const atMs = performance.now()
        log?.write(`${(performance.timeOrigin + atMs).toFixed(1)} ${line}\n`)
        const said = readMeshLine(line)
        if (said === null) return
        this.sightings.note({ ...said, by: Number(/"by":(\d+)/.exec(line)?.[1]), atMs })
      })
    const worker = { child, nodes: [] }
    this.#workers.set(host, worker)
    return worker
  }
}

/** Reads a counter of a process's namespace. A group has a line of names and one of values. */
function networkCounter(pid: number, file: string, group: string, name: string): number {
  const [names = [], values = []] = readFileSync(`/proc/${pid}/net/${file}`, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith(`${group}:`))
    .map((line) => line.split(' '))
  return Number(values[names.indexOf(name)])
}
