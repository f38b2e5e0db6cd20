/** Exchanges an invitation for the cluster keys, before this node can connect to the mesh. */
import type { PrivateKey } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { createLibp2p } from 'libp2p'
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import type { InvitationText } from '../../membership/joining/wire/invitation.ts'
import { parseAddress } from './connections/address.ts'
import { explainDialError } from './connections/dial-error.ts'
import { withIpAddress } from './connections/named-addresses.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { createJoining, type InvitationRefusal } from './handshake/invitations.ts'

/**
 * Timeout for redeeming an invitation at one address of the inviting node, including connecting.
 */
export const REDEEM_TIMEOUT_MS = 3_000

const refusalTexts: Readonly<Record<InvitationRefusal, string>> = {
  unknown: 'does not know the invitation: it has restarted since, or the invitation is very old',
  used: 'has already admitted a node with the invitation, and each admits one',
  expired: 'refuses the invitation, which has expired',
  revoked: 'refuses the invitation, which was revoked',
  claimed: 'is admitting another node with the invitation at this moment',
  denied: 'refuses this node, because its lists of peers exclude it',
}

interface Joining {
  readonly privateKey: PrivateKey
  /** Stores the keyring that the inviting node sent, which is still in its wire encoding. */
  readonly accept: (keyring: Uint8Array) => Promise<void>
  readonly signal?: AbortSignal
}

/**
 * Fetches the cluster keys from the inviting node, trying each address in the invitation in turn.
 * Returns the address that answered.
 * @throws MeshError ERR_INVITATION, ERR_PEER_UNREACHABLE; or any error that `accept` throws
 */
export async function redeemInvitation(
  { secret, peerId, label, addresses }: InvitationText,
  { privateKey, accept, signal }: Joining,
): Promise<string> {
  let outcome: 'none' | 'accepted' | { readonly error: Error } = 'none'
  const network = await createLibp2p({
    start: false,
    privateKey,
    transports: [tcp()],
    connectionEncrypters: createJoining(secret, label, {
      accept: async (keyring) => {
        try {
          await accept(keyring)
          outcome = 'accepted'
        } catch (error) {
          outcome = { error: error as Error }
          throw error
        }
      },
      handleRefusal: (refusal) => {
        outcome = { error: refused(refusal, addresses) }
      },
    }),
    connectionMonitor: { enabled: false },
    connectionManager: { reconnectRetries: 0 },
  })
  const failures: MeshError[] = []
  const settled = (): typeof outcome => outcome
  try {
    await network.start()
    for (const address of addresses) {
      signal?.throwIfAborted()
      try {
        const attempts = { clock: systemClock, timeoutMs: REDEEM_TIMEOUT_MS, signal }
        const resolved = await withIpAddress(parseAddress(address), attempts)
        const timeout = AbortSignal.timeout(REDEEM_TIMEOUT_MS)
        await network.dial(resolved.encapsulate(`/p2p/${peerId}`), {
          signal: signal === undefined ? timeout : anySignal([signal, timeout]),
        })
      } catch (reason) {
        const result = settled()
        if (result === 'accepted') return address
        if (result !== 'none') throw result.error
        failures.push(explainDialError(reason, { target: address, fingerprint: null }))
      }
    }
  } finally {
    await network.stop()
  }
  throw unanswered(failures)
}

function refused(refusal: InvitationRefusal, addresses: readonly string[]): MeshError {
  return new MeshError('ERR_INVITATION', `the node at ${addresses[0]} ${refusalTexts[refusal]}`, {
    details: { refusal },
    ...(refusal === 'denied'
      ? { nextStep: 'Admit it there with rdb peers:allow, or start it elsewhere.' }
      : {}),
  })
}

function unanswered(failures: readonly MeshError[]): MeshError {
  const [first] = failures
  return new MeshError(
    first?.code ?? 'ERR_PEER_UNREACHABLE',
    `the node that invited this one does not answer: ${failures.map(({ message }) => message).join(' ')}`,
    {
      nextStep:
        'Check that it runs and that this host reaches its port over TCP and UDP, or run rdb invite there again.',
      cause: first,
    },
  )
}
