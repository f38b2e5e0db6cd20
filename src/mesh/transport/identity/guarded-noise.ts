/**
 * Adds the check of identity-guard.ts to a Noise handshake.
 *
 * Each node names its run in Noise's list of WebTransport certificates. That list is the only free
 * field of the handshake, and other libp2p programs ignore it on TCP. If both sides have named a
 * run, each then sends one message: an empty one to accept, or a claim to refuse. Clients name no
 * run, so their handshake is plain Noise.
 */
import { noise, type NoiseExtensions } from '@chainsafe/libp2p-noise'
import type { SecuredConnection } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import type { EncrypterFactory } from '../libp2p/handshake/invitations.ts'
import { CLAIM_BYTES_MAX, isRun } from './claim.ts'
import type { Arrival, IdentityGuard } from './identity-guard.ts'

const RUN_PREFIX = 'reedbase-run:'
/** libp2p keeps only the message of an error that has stopped a handshake. */
const REFUSED = 'two running processes have the same identity'

export function isIdentityRefusal(error: unknown): boolean {
  return error instanceof Error && error.message.includes(REFUSED)
}

export function guardedNoise(
  guard: IdentityGuard | null,
  prologue: { readonly prologueBytes?: Uint8Array },
): EncrypterFactory {
  if (guard === null) return noise(prologue)
  const extensions = { webtransportCerthashes: [Buffer.from(RUN_PREFIX + guard.run)] }
  return (components) => {
    const plain = noise({ ...prologue, extensions })(components)
    return {
      protocol: plain.protocol,
      secureInbound: async (connection, options) =>
        await checked(guard, await plain.secureInbound(connection, options), true, options?.signal),
      secureOutbound: async (connection, options) =>
        await checked(
          guard,
          await plain.secureOutbound(connection, options),
          false,
          options?.signal,
        ),
    }
  }
}

async function checked(
  guard: IdentityGuard,
  secured: SecuredConnection<NoiseExtensions>,
  isInbound: boolean,
  signal: AbortSignal | undefined,
): Promise<SecuredConnection> {
  const run = runIn(secured.remoteExtensions)
  // libp2p itself ends a connection from a process to itself.
  if (run === null || run === guard.run) return secured
  const { connection } = secured
  const arrival: Arrival = {
    peerId: secured.remotePeer.toString(),
    run,
    isInbound,
    abort: () => connection.abort(new Error('A new process has replaced this one.')),
  }
  const messages = lpStream(connection, { maxDataLength: CLAIM_BYTES_MAX })
  const options = signal === undefined ? {} : { signal }
  try {
    const ours = await guard.check(arrival)
    await messages.write(ours ?? new Uint8Array(0), options)
    const theirs = await messages.read(options)
    if (theirs.byteLength > 0) await guard.handleRefusal(theirs.subarray())
    if (ours !== null || theirs.byteLength > 0) {
      // A reset could discard the claim before the other side has read it.
      await connection.close(options)
      throw new Error(REFUSED)
    }
    if (connection.status !== 'open') throw new Error('The peer has closed the connection.')
  } catch (error) {
    guard.handleClosed(arrival)
    throw error
  }
  guard.handleAccepted(arrival)
  connection.addEventListener('close', () => guard.handleClosed(arrival), { once: true })
  messages.unwrap()
  return secured
}

function runIn(extensions: NoiseExtensions | undefined): string | null {
  const [first] = extensions?.webtransportCerthashes ?? []
  const text = first === undefined ? '' : Buffer.from(first).toString('latin1')
  const run = text.slice(RUN_PREFIX.length)
  return text.startsWith(RUN_PREFIX) && isRun(run) ? run : null
}
