/** Errors of etcd, and what they mean for the user. They never contain a password. */
import { MeshError } from '../../base/errors.ts'
import type { EtcdTarget } from './target.ts'

/** gRPC status codes, which the JSON gateway passes on. */
export const grpcCode = {
  invalid: 3,
  notFound: 5,
  denied: 7,
  exhausted: 8,
  precondition: 9,
  unauthenticated: 16,
} as const

/** Codes with which another server, or a later try, would answer as well. */
const finalCodes: ReadonlySet<number> = new Set([
  grpcCode.invalid,
  grpcCode.notFound,
  grpcCode.denied,
  grpcCode.exhausted,
  grpcCode.precondition,
  grpcCode.unauthenticated,
])

/** A refusal by etcd that a repetition would not change. */
export class EtcdRefusal extends Error {
  override readonly name = 'EtcdRefusal'
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/**
 * A server has not run a call that another one can. etcd 3.6 gives such answers the code of lasting
 * refusals, so their text decides, as in etcd's own client.
 */
export class WrongServer extends Error {
  override readonly name = 'WrongServer'
}

/** Returns the error for an answer of etcd with this code and text. */
export function errorOf(code: number, message: string): Error {
  if (/^etcdserver: (?:rpc not supported for learner|not leader|not capable)$/.test(message))
    return new WrongServer(message)
  return finalCodes.has(code) ? new EtcdRefusal(code, message) : new Error(message)
}

/**
 * Reports whether a login may help: tokens expire, a restart or a change of users voids them, and
 * authentication may have been switched on since the last login.
 */
export function needsLogin(error: unknown): boolean {
  return (
    isRefusal(error, 'unauthenticated') ||
    isRefusal(error, 'invalid', /revision of auth store is old|user name is empty/)
  )
}

export function isRefusal(error: unknown, code: keyof typeof grpcCode, text = /^/): boolean {
  return error instanceof EtcdRefusal && error.code === grpcCode[code] && text.test(error.message)
}

export function unavailable(problem: string, nextStep: string): MeshError {
  return new MeshError('ERR_NO_COORDINATION', `etcd does not answer: ${problem}`, { nextStep })
}

/** Returns the next step for a server that answers nothing or something else than etcd. */
export function nextStepFor(problem: string, { isEncrypted }: EtcdTarget): string {
  if (/disconnected before secure TLS|wrong version number/.test(problem))
    return 'If etcd runs without TLS, write etcd:// in the option coordination. Otherwise start it.'
  if (!isEncrypted && /socket hang up|Parse Error/.test(problem))
    return 'If etcd uses TLS, write etcds:// in the option coordination. Otherwise start it.'
  // With --client-cert-auth, the gateway of etcd is a client of etcd itself.
  if (isEncrypted && /connection (?:closed|error: desc)|SubConn/.test(problem))
    return 'If etcd requires client certificates, give it one of its own that is valid for clients, too (clientAuth).'
  return 'Start a majority of its servers, or correct the option coordination.'
}

/** Returns the error for a change that was sent, but whose outcome is unknown. */
export function uncertain(key: string): MeshError {
  return new MeshError(
    'ERR_NO_COORDINATION',
    `etcd lost the connection during the change of ${key}, which another change followed`,
    { nextStep: 'Read the value again, and repeat the change if it is missing.' },
  )
}

/** Returns the error for a refusal that no caller expects. */
export function refused({ code, message }: EtcdRefusal, user: string | null): MeshError {
  const who = user === null ? 'the node without a user' : `the user ${user}`
  if (code === grpcCode.exhausted)
    return new MeshError('ERR_OVERLOADED', `etcd is full or overloaded: ${message}`, {
      nextStep: 'See etcdctl alarm list and etcdctl endpoint status.',
    })
  if (code === grpcCode.denied)
    return new MeshError(
      'ERR_NO_COORDINATION',
      `etcd denies ${who} access to the keys of the mesh`,
      {
        nextStep: 'Grant it readwrite on the prefix /reedbase/ with etcdctl role grant-permission.',
      },
    )
  if (message.startsWith('CommonName'))
    return new MeshError(
      'ERR_NO_COORDINATION',
      'etcd refuses client certificates with a common name (CN) at its JSON gateway while it has users',
      { nextStep: 'Issue the client certificate for etcd without a common name.' },
    )
  if (message.includes('HTTP request to an HTTPS server'))
    return new MeshError('ERR_NO_COORDINATION', 'etcd uses TLS', {
      nextStep: 'Write etcds:// instead of etcd:// in the option coordination.',
    })
  if (message.includes('Host header was unrecognized'))
    return new MeshError(
      'ERR_NO_COORDINATION',
      'etcd refuses the host that the option coordination names',
      { nextStep: 'Add the host to --host-whitelist of etcd, or use TLS.' },
    )
  if (/auth|user/.test(message))
    return new MeshError('ERR_NO_COORDINATION', `etcd refuses ${who}: ${message}`, {
      nextStep: 'Correct user and password in the option coordination.',
    })
  return new MeshError('ERR_NO_COORDINATION', `etcd refuses a request: ${message}`, {
    nextStep: 'Use etcd 3.1 or later with its JSON gateway switched on.',
  })
}
