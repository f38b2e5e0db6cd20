/** Converts libp2p's dial errors into one sentence and a code that callers can act on. */
import { type ErrorCode, MeshError, toError } from '../../../../base/errors.ts'
import { LookupError } from '../../../../base/net/resolve-name.ts'
import { isOtherUserRefusal } from '../handshake/own-user-only.ts'
import { strangerReason } from '../handshake/stranger.ts'

export interface DialContext {
  /** The address as the user wrote it, or a PeerId. */
  readonly target: string
  /** Fingerprint of the cluster key in use; null without one. */
  readonly fingerprint: string | null
}

interface Explanation {
  readonly code: ErrorCode
  readonly message: string
  readonly nextStep?: string
  readonly details?: Readonly<Record<string, string | boolean>>
}

export function explainDialError(reason: unknown, context: DialContext): MeshError {
  if (reason instanceof MeshError) return reason
  const errors = flatten(reason)
  const { code, message, nextStep, details } =
    explainHandshake(errors, context) ?? explainConnection(errors, context.target)
  return new MeshError(code, message, {
    ...(nextStep === undefined ? {} : { nextStep }),
    details: { target: context.target, ...details },
    cause: reason,
  })
}

/** Explains a refused handshake; null if no address got that far. */
function explainHandshake(
  errors: readonly Error[],
  { target, fingerprint }: DialContext,
): Explanation | null {
  const code = 'ERR_CLUSTER_KEY'
  if (errors.some(isOtherUserRefusal))
    return {
      code,
      message: `${target} is not known to run as the same Unix user, and neither node has a cluster key.`,
      nextStep:
        'At the first node, run rdb keys:generate, rdb restart and rdb invite. Then start this one with the --join that it prints.',
      details: { reason: 'user' },
    }
  const reason = errors.map(strangerReason).find((found) => found !== null)
  switch (reason) {
    case 'version':
      return {
        code,
        message: `${target} is a node of another wire version.`,
        nextStep: 'Run the same wire version on all nodes: rdb version shows it.',
        details: { reason },
      }
    case 'cluster':
      return {
        code,
        message: `${target} is a node of another cluster: its --cluster label is not this node's.`,
        nextStep: 'Give the address of a node of this cluster, or the same --cluster to both.',
        details: { reason },
      }
    case 'key':
      return {
        code,
        message:
          fingerprint === null
            ? `${target} asks for a cluster key, and this node has none.`
            : `${target} holds no cluster key of this node (the one in use here is ${fingerprint}): the keys may have been rotated while this node was down.`,
        nextStep:
          'Run rdb invite on a node of the mesh, and start this one with the --join that it prints. Copying the keyring file of a running node, with mode 0600, does the same.',
        details: { reason },
      }
    case undefined:
  }
  // multistream-select offers every encrypter, and the far side refuses each.
  if (!errors.some((error) => isEncryptionFailure(error, 'Protocol selection failed'))) return null
  const ours =
    fingerprint === null ? 'this node has no cluster key' : `this node uses the key ${fingerprint}`
  return {
    code,
    message: `${target} answers, but does not share a cluster key with this node (${ours}), or is no node of a mesh.`,
  }
}

function explainConnection(errors: readonly Error[], target: string): Explanation {
  if (errors.some(isSelfDial))
    return {
      code: 'ERR_OPTION_INVALID',
      message: `${target} is this node itself.`,
      nextStep: 'Give the address of another node.',
      details: { self: true },
    }
  const code = 'ERR_PEER_UNREACHABLE'
  if (errors.some((error) => isEncryptionFailure(error, 'does not match expected')))
    return {
      code,
      message: `Another node answers at ${target}: its PeerId is not the one asked for.`,
      details: { isOtherNode: true },
    }
  const why = [...new Set(errors.map(describe))].join('; ')
  return { code, message: `${target} cannot be reached: ${why}.` }
}

/** Whether both ends of a connection have turned out to be this node. */
export function isSelfDial(error: unknown): boolean {
  return toError(error).message.includes('dial self')
}

/** Whether the host answered at every address that nothing listens there. */
export function isRefused(reason: unknown): boolean {
  const errors = flatten(reason instanceof MeshError ? reason.cause : reason)
  return errors.length > 0 && errors.every((error) => systemCode(error) === 'ECONNREFUSED')
}

function isEncryptionFailure({ name, message }: Error, part: string): boolean {
  return name === 'EncryptionFailedError' && message.includes(part)
}

function flatten(reason: unknown): Error[] {
  return reason instanceof AggregateError ? reason.errors.flatMap(flatten) : [toError(reason)]
}

const systemErrors: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there',
  ENOTFOUND: 'the name cannot be resolved',
  EAI_AGAIN: 'the name cannot be resolved',
  EHOSTUNREACH: 'there is no route to it',
  ENETUNREACH: 'there is no route to it',
  ECONNRESET: 'the connection was reset',
  ETIMEDOUT: 'no answer in time',
}

const libp2pErrors: Readonly<Record<string, string>> = {
  TimeoutError: 'no answer in time',
  AbortError: 'no answer in time',
  DialDeniedError: 'it is not allowed here',
  NoValidAddressesError: 'no address of it is known',
}

/** libp2p wraps most system errors, and keeps the code in the message only. */
function systemCode(error: Error): string | undefined {
  const { code } = error as NodeJS.ErrnoException
  return code ?? Object.keys(systemErrors).find((known) => error.message.includes(known))
}

function describe(error: Error): string {
  const { name, message } = error
  if (error instanceof LookupError) return message
  const known = systemErrors[systemCode(error) ?? ''] ?? libp2pErrors[name]
  if (known !== undefined) return known
  if (name !== 'EncryptionFailedError') return message.replace(/\.$/, '')
  return /abort|timed? ?out/i.test(message)
    ? 'it accepts the connection, but does not finish the handshake in time'
    : `the handshake failed (${message})`
}
