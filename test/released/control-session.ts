/** Speaks the control protocol with a running node, as the commands of the last release do. */
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { type NodeProcess, TestMesh, until } from '../support/processes/nodes.ts'

export interface ControlExchange {
  /**
   * `$far` and `$address` stand for the PeerId and the address of the other node, `$key` for a
   * fingerprint, `$folder` for a folder, and `$token` for the fencing token of the last lease.
   */
  readonly request: { readonly method: string }
  /** The first line that the node answers. */
  readonly reply:
    | { readonly result: unknown }
    | { readonly event: unknown }
    | { readonly error: { readonly code: string } }
}

type Request = ControlExchange['request']
type Reply = ControlExchange['reply']

/**
 * The nodes `near` and `far`, which share a key and the database `numbers`, and the member `gone`,
 * which has left. Requests go to `near`.
 */
export class ControlSession {
  readonly #mesh: TestMesh
  readonly #near: NodeProcess
  readonly #far: NodeProcess
  readonly #values: Readonly<Record<string, string>>
  #token: unknown = null

  private constructor(
    mesh: TestMesh,
    [near, far]: readonly [NodeProcess, NodeProcess],
    values: Readonly<Record<string, string>>,
  ) {
    this.#mesh = mesh
    this.#near = near
    this.#far = far
    this.#values = values
  }

  static async open(): Promise<ControlSession> {
    const mesh = await TestMesh.create()
    try {
      const [near, far, gone] = await mesh.startAll(['near', 'far', 'gone'])
      if (near === undefined || far === undefined) throw new Error('the nodes did not start')
      gone?.child.kill('SIGTERM')
      const [key] = await near.json<ReadonlyArray<{ readonly fingerprint: string }>>(['keys:list'])
      await until('the third node to leave', async () =>
        (await near.members()).some(({ state }) => state === 'left'),
      )
      const { peerId, udp } = await far.ready()
      return new ControlSession(mesh, [near, far], {
        $far: peerId,
        $address: udp,
        $key: key?.fingerprint ?? '',
        $folder: mesh.folder,
      })
    } catch (error) {
      await mesh.stop()
      throw error
    }
  }

  async ask(request: Request): Promise<Reply> {
    if (request.method === 'monitor') return await this.#firstLogLine(request)
    // Whether progress comes first depends on the speed of the machine.
    const reply = await this.#call(
      request,
      (line) => !('event' in line) || fieldOf(line.event, 'kind') !== 'copying',
    )
    if (!('event' in reply)) return reply
    if (request.method === 'lease-hold') this.#token = fieldOf(reply.event, 'token')
    if (request.method === 'restart') await this.#untilRestarted()
    return reply
  }

  async close(): Promise<void> {
    await this.#mesh.stop()
  }

  /** Returns the first reply that `isWanted` accepts. */
  async #call(request: Request, isWanted: (reply: Reply) => boolean): Promise<Reply> {
    const socket = connect((await this.#near.ready()).socketPath)
    try {
      const lines = createInterface(socket)[Symbol.asyncIterator]()
      const line = JSON.stringify(request)
        .replace('"$token"', JSON.stringify(this.#token))
        .replace(/\$\w+/g, (name) => this.#values[name] ?? name)
      socket.write(`/reedbase/control/1.0\n${line}\n`)
      const { value: protocol } = (await lines.next()) as IteratorResult<string, undefined>
      if (protocol !== '/reedbase/control/1.0') throw new Error(`the node answered ${protocol}`)
      for await (const text of lines) {
        const reply = JSON.parse(text.replaceAll(this.#mesh.folder, '$folder')) as Reply
        if (isWanted(reply)) return reply
      }
      throw new Error(`the node did not answer ${line}`)
    } finally {
      socket.destroy()
    }
  }

  /** A monitor is silent until the node logs, as it does at each reload. */
  async #firstLogLine(request: Request): Promise<Reply> {
    let isAnswered = false
    const [reply] = await Promise.all([
      this.#call(
        request,
        (line) => !('event' in line) || fieldOf(line.event, 'kind') === 'log',
      ).finally(() => {
        isAnswered = true
      }),
      until('a line of the log', async () => {
        await this.ask({ method: 'reload' })
        return isAnswered
      }),
    ])
    // The fields of a line depend on its message.
    return 'event' in reply ? { event: { ...(reply.event as object), fields: {} } } : reply
  }

  async #untilRestarted(): Promise<void> {
    const before = fieldOf(this.#near.runtime, 'startedWallMs')
    await until(
      'the node to restart',
      async () => fieldOf(await this.#near.ready(), 'startedWallMs') !== before,
    )
    await this.#mesh.untilAllSee([this.#near, this.#far])
  }
}

function fieldOf(value: unknown, name: string): unknown {
  return (value as Readonly<Record<string, unknown>>)[name]
}
