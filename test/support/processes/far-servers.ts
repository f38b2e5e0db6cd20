/** A PostgreSQL primary at a distance, a replica nearby, and nodes that list both. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { type NodeProcess, TestMesh, until } from './nodes.ts'
import { TestServer } from './postgres.ts'

export class FarServers {
  readonly primary: TestServer
  readonly replica: TestServer
  /** Leads to the primary with the delay. The replica's log takes the same way. */
  readonly farPort: number
  readonly #line: Worker
  readonly #mesh: TestMesh

  private constructor(servers: [TestServer, TestServer], line: [Worker, number], mesh: TestMesh) {
    ;[this.primary, this.replica] = servers
    ;[this.#line, this.farPort] = line
    this.#mesh = mesh
  }

  static async create(roundTripMs: number, schema: string): Promise<FarServers> {
    const primary = await TestServer.create(["shared_preload_libraries = 'pg_stat_statements'"])
    await primary.sql(`CREATE EXTENSION pg_stat_statements; ${schema}`)
    const replica = await TestServer.replicaOf(primary)
    const line = new Worker(new URL(import.meta.url), {
      workerData: { port: primary.port, delayMs: roundTripMs / 2 },
    })
    const [farPort] = (await once(line, 'message')) as [number]
    await replica.sql(`ALTER SYSTEM SET primary_conninfo = 'postgres://mesh@127.0.0.1:${farPort}'`)
    await replica.stop('fast')
    await replica.start()
    return new FarServers([primary, replica], [line, farPort], await TestMesh.create())
  }

  /** Starts a node for the database `postgres`. `settings` follow its URL. */
  async startNode(settings = '', checkout?: string): Promise<{ node: NodeProcess; port: number }> {
    const hosts = `127.0.0.1:${this.farPort},127.0.0.1:${this.replica.port}`
    const url = `postgres://mesh@${hosts}/postgres?servers=all&sslmode=disable`
    const node = await this.#mesh.start(`app${this.#mesh.nodes.length}`, {
      checkout,
      args: ['--postgres-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `postgres=${url}${settings}`],
    })
    await node.ready()
    const address = await until('the port', async () => (await node.status()).postgres)
    return { node, port: Number(address.split(':')[1]) }
  }

  async remove(): Promise<void> {
    await this.#mesh.stop()
    await Promise.all([this.#line.terminate(), this.primary.remove(), this.replica.remove()])
  }
}

/** Runs in a thread of its own, so that busy clients do not lengthen the delay. */
function serveLine({ port, delayMs }: { port: number; delayMs: number }): void {
  const pass = (from: Socket, to: Socket): void => {
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), delayMs))
    from.on('close', () => setTimeout(() => to.end(), delayMs))
    from.on('error', () => from.destroy())
  }
  const listener = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port, noDelay: true })
    pass(near, far)
    pass(far, near)
  })
  listener.listen(0, '127.0.0.1', () =>
    parentPort?.postMessage((listener.address() as AddressInfo).port),
  )
}

if (!isMainThread) serveLine(workerData as Parameters<typeof serveLine>[0])
