/**
 * Connects to the first address of a name that answers (Happy Eyeballs, RFC 8305).
 *
 * Node.js aborts each attempt but the last after 250 ms, so it never reaches a far host whose last
 * address is unreachable. Here an attempt goes on while the next ones begin.
 */
import { Socket } from 'node:net'
import { errorMessage, toError } from '../errors.ts'
import type { Clock, Timer } from '../time/clock.ts'
import { type Lookup, resolveName } from './resolve-name.ts'

/** Time after which the next address is tried, too. */
const HEAD_START_MS = 250

export interface Attempts {
  readonly port: number
  /** Timeout for each address. */
  readonly timeoutMs: number
  readonly clock: Clock
  readonly signal?: AbortSignal | undefined
  readonly createSocket?: () => Socket
}

export interface Connected {
  readonly socket: Socket
  readonly address: string
}

/**
 * Takes at least one IP address. The caller must listen for the socket's errors at once.
 * @throws the network's error, or an AggregateError with one for each address; the signal's reason
 */
export async function connectFirst(
  addresses: readonly string[],
  { port, timeoutMs, clock, signal, createSocket = (): Socket => new Socket() }: Attempts,
): Promise<Connected> {
  signal?.throwIfAborted()
  const { promise, resolve, reject } = Promise.withResolvers<Connected>()
  const sockets: Socket[] = []
  const timers: Timer[] = []
  const errors = new Map<string, Error>()
  let winner: Socket | null = null
  let isOver = false
  const begin = (index: number): void => {
    const address = addresses[index]
    if (address === undefined || index < sockets.length || isOver) return
    const socket = createSocket()
    sockets.push(socket)
    const fail = (error: Error): void => {
      if (errors.has(address) || isOver) return
      errors.set(address, error)
      socket.destroy()
      if (errors.size < addresses.length) begin(sockets.length)
      else reject(joinErrors(addresses.flatMap((one) => errors.get(one) ?? [])))
    }
    socket.on('error', fail).once('connect', () => {
      if (isOver) return
      isOver = true
      winner = socket.off('error', fail)
      resolve({ socket, address })
    })
    timers.push(
      clock.setTimer(HEAD_START_MS, () => begin(index + 1)),
      clock.setTimer(timeoutMs, () => fail(timeoutError(address, port))),
    )
    socket.connect(port, address)
  }
  const abort = (): void => {
    isOver = true
    reject(toError(signal?.reason))
  }
  signal?.addEventListener('abort', abort, { once: true })
  try {
    begin(0)
    return await promise
  } finally {
    isOver = true
    signal?.removeEventListener('abort', abort)
    for (const timer of timers) timer.cancel()
    for (const socket of sockets) if (socket !== winner) socket.destroy()
  }
}

/**
 * Returns the IP address to use for a name, for callers that open their own sockets. A trial
 * connection chooses among several.
 * @throws LookupError; the errors of `connectFirst`
 */
export async function chooseAddress(host: string, attempts: Attempts & Lookup): Promise<string> {
  const addresses = await resolveName(host, attempts)
  if (addresses.length === 1) return addresses[0] as string
  const { socket, address } = await connectFirst(addresses, attempts)
  socket.destroy()
  return address
}

function timeoutError(address: string, port: number): Error {
  const message = `connect to ${address} port ${port}: timeout expired`
  return Object.assign(new Error(message), { code: 'ETIMEDOUT' })
}

/** The code is that of the first address, as with Node.js. */
function joinErrors(errors: readonly NodeJS.ErrnoException[]): Error {
  const [first] = errors
  if (first !== undefined && errors.length === 1) return first
  const joined = new AggregateError(errors, errors.map(errorMessage).join('; '))
  return Object.assign(joined, { code: first?.code })
}
