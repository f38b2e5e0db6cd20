// The nodes of the demo, in a temporary folder and on free ports.
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { callControlOnce } from '../../dist/base/control/control-client.js'
import { readRuntimeFile } from '../../dist/base/local/runtime-file.js'
import { rdb, startNode } from './mesh.mjs'
import { check, command, say, until } from './narrator.mjs'

export const DATABASE = 'travel'

/** The node that seems to be in another zone. */
export const FAR_NODE = 'three'

const farAway = ['--import', new URL('far-away.mjs', import.meta.url).href]
const commandMs = 300_000
const stopWaitMs = 5_000
const logLinesShown = 8
const hiddenFlags = ['--listen', '--postgres-listen', '--http-listen'].flatMap((flag) => [
  flag,
  '127.0.0.1:0',
])

const isRunning = ({ child }) => child.exitCode === null && child.signalCode === null

export const seedOf = ({ runtime }) => `/ip4/${runtime.udp.replace(':', '/tcp/')}`

export class DemoMesh {
  #nodes = new Map()
  #isDetached
  #isStopping = false

  constructor(folder, { isDetached }) {
    this.folder = folder
    this.#isDetached = isDetached
  }

  get running() {
    return [...this.#nodes.values()].filter(isRunning)
  }

  /** Shows the command, and returns the node once it serves. Paths are shown without the folder. */
  async start(name, args) {
    check(!this.#isStopping, 'the demo is ending')
    command(`$ rdb start --name ${name} ${args.join(' ').replace(join(this.folder, '/'), '')}`)
    const logPath = join(this.folder, `${name}.log`)
    const started = await startNode({
      name,
      dataDir: join(this.folder, name),
      logPath,
      detached: this.#isDetached,
      execArgv: name === FAR_NODE ? farAway : [],
      args: [...args, ...hiddenFlags],
    })
    const node = { ...started, args, logPath }
    this.#nodes.set(name, node)
    node.runtime = await until(`${name} to start`, async () => {
      check(isRunning(node), `${name} ended at its start`)
      const runtime = await readRuntimeFile(node.dataDir)
      // A killed node leaves its file behind, and a starting one adds its servers later.
      return runtime.pid === node.pid && runtime.postgres !== undefined && runtime
    })
    // All nodes measure the same machine. Pinned loads keep its other work out of the routing.
    await until(`${name} to pin its load`, () =>
      this.ask(node, {
        method: 'drill-start',
        cpuPercent: 20,
        memoryPercent: 20,
        forMs: 3_600_000,
      }),
    )
    return node
  }

  /** Shows and runs a command at a node, until `isDone` accepts its result. */
  async run(node, args, isDone = ({ code }) => code === 0) {
    const words = args.map((word) => (word.includes(' ') ? `"${word}"` : word))
    command(`$ rdb ${words.join(' ')} --node ${node.name}`)
    return await until(`rdb ${args[0]}`, async () => {
      const result = await rdb([...args, '--data-dir', node.dataDir], { timeoutMs: commandMs })
      if (!(await isDone(result))) throw new Error(result.stderr)
      return result
    })
  }

  /** Waits for a message in the log of a node, and shows it. */
  async showLogged(node, pattern) {
    const message = await until(`${node.name} to log ${pattern}`, async () => {
      const lines = (await readFile(node.logPath, 'utf8')).match(/^\{.*\}$/gm) ?? []
      return lines.map((line) => JSON.parse(line).msg).findLast((text) => pattern.test(text))
    })
    say(`log of ${node.name}: ${message}`)
  }

  /** Starts a node that was killed, with a running one as its seed. */
  startAgain({ name, args }) {
    return this.start(name, ['--seed', seedOf(this.running[0]), ...args.slice(-2)])
  }

  async kill(node) {
    command(`$ kill -9 ${node.pid}   # ${node.name}`)
    node.child.kill('SIGKILL')
    await node.exited
  }

  /** Calls a method of the node as `rdb` does, without the start of a process. */
  ask(node, request) {
    return callControlOnce({ dataDir: node.dataDir }, request)
  }

  /** Returns the rows of `rdb db:nodes` at a node. */
  async copiesSeenBy(node) {
    return (await this.ask(node, { method: 'nodes', database: DATABASE })).nodes
  }

  /** Runs `work` on a new connection of an ordinary PostgreSQL driver. */
  async connected(node, work) {
    const client = new pg.Client(`postgres://demo@${node.runtime.postgres}/${DATABASE}`)
    // A broken connection also rejects the running or next query, which reports it.
    client.on('error', () => undefined)
    try {
      await client.connect()
      return await work(client)
    } finally {
      await client.end()
    }
  }

  async logTails() {
    const tails = [...this.#nodes.values()].map(async ({ name, logPath }) => {
      const lines = (await readFile(logPath, 'utf8')).trimEnd().split('\n')
      return `Log of ${name}:\n${lines.slice(-logLinesShown).join('\n')}`
    })
    return (await Promise.all(tails)).join('\n')
  }

  /** Ends the nodes and deletes the folder. */
  async stop() {
    this.#isStopping = true
    const { running } = this
    const signalAll = (signal) => running.forEach(({ child }) => child.kill(signal))
    signalAll('SIGTERM')
    const timer = setTimeout(() => signalAll('SIGKILL'), stopWaitMs)
    await Promise.all(running.map(({ exited }) => exited))
    clearTimeout(timer)
    // The engine process of a killed node may write for another moment.
    await rm(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
