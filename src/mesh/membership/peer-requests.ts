/** Typed requests between peers: one question and one answer, on a stream of their own. */
import { MeshError } from '../../base/errors.ts'
import type { Mesh } from '../transport/libp2p/mesh.ts'
import { REQUEST_TIMEOUT_MS } from './ask-members.ts'
import type { Decoded, RequestProtocol } from './wire/decoding.ts'

export type RequestMesh = Pick<Mesh, 'request' | 'onRequest'>

export class PeerRequests<Question, Answer> {
  readonly #mesh: RequestMesh
  readonly #protocol: RequestProtocol<Question, Answer>
  readonly #counters: { malformed: number }

  constructor(
    mesh: RequestMesh,
    protocol: RequestProtocol<Question, Answer>,
    counters = { malformed: 0 },
  ) {
    this.#mesh = mesh
    this.#protocol = protocol
    this.#counters = counters
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE, ERR_PROTOCOL */
  async ask(peerId: string, asked: Question, signal?: AbortSignal): Promise<Answer> {
    const { id, question, answer, bytesMax, timeoutMs = REQUEST_TIMEOUT_MS } = this.#protocol
    const options = { timeoutMs, responseBytesMax: bytesMax, ...(signal && { signal }) }
    const bytes = await this.#mesh.request(peerId, id, question.encode(asked), options)
    return this.#checked(answer.decode(bytes), 'answer', peerId)
  }

  /** Answers the questions of peers. An error, or a malformed question, resets its stream. */
  serve(handle: (from: string, asked: Question) => Promise<Answer> | Answer): Promise<void> {
    const { id, question, answer, bytesMax, questionBytesMax = bytesMax } = this.#protocol
    return this.#mesh.onRequest(id, questionBytesMax, async (from, bytes) =>
      answer.encode(await handle(from, this.#checked(question.decode(bytes), 'question', from))),
    )
  }

  #checked<Message>(decoded: Decoded<Message>, kind: string, peerId: string): Message {
    if (decoded.ok) return decoded.value
    this.#counters.malformed++
    throw new MeshError('ERR_PROTOCOL', `its ${kind} is ${decoded.reason}`, { details: { peerId } })
  }
}
