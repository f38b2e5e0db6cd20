/** PostgreSQL servers and nodes at a distance from each other, on loopback and without root. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { Readable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { freePort } from './free-port.ts'
import { type NodeProcess, TestMesh, until } from './nodes.ts'
import { TestServer } from './postgres.ts'

interface ServingNode {
  readonly node: NodeProcess
  /** The port for PostgreSQL clients. */
  readonly port: number
}

interface Line {
  readonly farPort: number
  readonly port: number
  readonly delayMs: number
  /** Limit for each direction of a TCP connection. What exceeds it waits in a queue. */
  readonly bytesPerMs: number
}

/** A PostgreSQL primary at a distance, a replica nearby, and nodes that list both. */
export class FarServers {
  readonly primary: TestServer
  readonly replica: TestServer
  /** Leads to the primary with the delay. The replica's log takes the same way. */
  readonly farPort: number
  readonly #line: Worker
  readonly mesh: TestMesh

  private constructor(servers: [TestServer, TestServer], line: [Worker, number], mesh: TestMesh) {
    ;[this.primary, this.replica] = servers
    ;[this.#line, this.farPort] = line
    this.mesh = mesh
  }

  static async create(roundTripMs: number, schema: string): Promise<FarServers> {
    const primary = await TestServer.create(["shared_preload_libraries = 'pg_stat_statements'"])
    await primary.sql(`CREATE EXTENSION pg_stat_statements; ${schema}`)
    const replica = await TestServer.replicaOf(primary)
    const [line, farPort] = await openLine(primary.port, roundTripMs)
    await replica.sql(`ALTER SYSTEM SET primary_conninfo = 'postgres://mesh@127.0.0.1:${farPort}'`)
    await replica.stop('fast')
    await replica.start()
    return new FarServers([primary, replica], [line, farPort], await TestMesh.create())
  }

  /** Starts a node for the database `postgres`. `settings` follow its URL. */
  startNode(settings = '', checkout?: string): Promise<ServingNode> {
    return this.#startListing([this.farPort, this.replica.port], settings, checkout)
  }

  /** Starts such a node in the primary's region, which lists only that server. */
  startNodeAtPrimary(settings = ''): Promise<ServingNode> {
    return this.#startListing([this.primary.port], settings)
  }

  async #startListing(
    ports: readonly number[],
    settings: string,
    checkout?: string,
  ): Promise<ServingNode> {
    const hosts = ports.map((port) => `127.0.0.1:${port}`).join()
    const url = `postgres://mesh@${hosts}/postgres?servers=all&sslmode=disable`
    const node = await this.mesh.start(`app${this.mesh.nodes.length}`, {
      checkout,
      args: ['--postgres-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `postgres=${url}${settings}`],
    })
    return await untilServing(node)
  }

  async remove(): Promise<void> {
    await this.mesh.stop()
    await Promise.all([this.#line.terminate(), this.primary.remove(), this.replica.remove()])
  }
}

/** Nodes that each advertise a line to themselves, so that all their packets are delayed. */
export class FarNodes {
  readonly #roundTripMs: number
  readonly #mesh: TestMesh
  readonly #lines: Array<[Worker, number]> = []

  private constructor(roundTripMs: number, mesh: TestMesh) {
    this.#roundTripMs = roundTripMs
    this.#mesh = mesh
  }

  static async create(roundTripMs: number): Promise<FarNodes> {
    return new FarNodes(roundTripMs, await TestMesh.create())
  }

  async start(databaseArgs: readonly string[], checkout?: string): Promise<ServingNode> {
    const seeds = this.#lines.map(([, farPort]) => `/ip4/127.0.0.1/tcp/${farPort}`)
    const port = await freePort()
    const line = await openLine(port, this.#roundTripMs)
    this.#lines.push(line)
    const addresses = ['--listen', `127.0.0.1:${port}`, '--advertise', `127.0.0.1:${line[1]}`]
    const args = [...addresses, '--postgres-listen', '127.0.0.1:0']
    const options = { seeds, args, databaseArgs, checkout }
    const serving = await untilServing(await this.#mesh.start(`site${seeds.length}`, options))
    // The sites share one machine, whose load would move reads between them.
    await serving.node.drill(10, 10)
    await this.#mesh.untilAllSee(this.#mesh.nodes)
    return serving
  }

  async remove(): Promise<void> {
    await this.#mesh.stop()
    await Promise.all(this.#lines.map(([line]) => line.terminate()))
  }
}

async function untilServing(node: NodeProcess): Promise<ServingNode> {
  await node.ready()
  const address = await until('the port', async () => (await node.status()).postgres)
  return { node, port: Number(address.split(':')[1]) }
}

/** Returns a line's thread, and the port that leads to `port` with the delay, by TCP and UDP. */
export async function openLine(
  port: number,
  roundTripMs: number,
  bytesPerMs = Infinity,
): Promise<[Worker, number]> {
  const line: Line = { farPort: await freePort(), port, delayMs: roundTripMs / 2, bytesPerMs }
  const worker = new Worker(new URL(import.meta.url), { workerData: line })
  await once(worker, 'message')
  return [worker, line.farPort]
}

/** Runs in a thread of its own, so that busy clients do not lengthen the delay. */
function serveLine({ farPort, port, delayMs, bytesPerMs }: Line): void {
  const pass = (from: Socket, to: Socket): void => {
    const sent = bytesPerMs === Infinity ? from : Readable.from(throttle(from, bytesPerMs))
    sent.on('data', (chunk: Buffer) => setTimeout(() => to.write(chunk), delayMs))
    sent.on('close', () => setTimeout(() => to.end(), delayMs))
    sent.on('error', () => from.destroy())
  }
  const listener = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port, noDelay: true })
    pass(near, far)
    pass(far, near)
  })
  const sendLate = (from: UdpSocket, datagram: Buffer, to: number): void =>
    void setTimeout(() => from.send(datagram, to, '127.0.0.1'), delayMs)
  const bySender = new Map<number, UdpSocket>()
  const entry = createSocket('udp4', (datagram, sender) => {
    const exit =
      bySender.get(sender.port) ??
      createSocket('udp4', (reply) => sendLate(entry, reply, sender.port)).bind(0, '127.0.0.1')
    bySender.set(sender.port, exit)
    sendLate(exit, datagram, port)
  })
  entry.bind(farPort, '127.0.0.1')
  listener.listen(farPort, '127.0.0.1', () => parentPort?.postMessage(null))
}

async function* throttle(from: AsyncIterable<Buffer>, bytesPerMs: number): AsyncGenerator<Buffer> {
  const pieceBytes = 10 * bytesPerMs
  for await (const chunk of from)
    for (let at = 0; at < chunk.length; at += pieceBytes) {
      const piece = chunk.subarray(at, at + pieceBytes)
      await delay(piece.length / bytesPerMs)
      yield piece
    }
}

if (!isMainThread) serveLine(workerData as Line)
