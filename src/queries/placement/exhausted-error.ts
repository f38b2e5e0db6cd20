/** Builds the error for a query that no node could answer. The error lists each node's failure. */
import { MeshError, type MeshErrorInit } from '../../base/errors.ts'
import type { FailedAttempt } from '../../query-protocol/wire/types.ts'
import { isStatement, type Routable } from './routable.ts'

export interface Exhausted {
  readonly failed: readonly FailedAttempt[]
  /**
   * Number of connections that broke while they carried the read. Null if the read must not be
   * retried after reconnecting, or if no connection failed.
   */
  readonly breaks: number | null
  /** The next step that a primary has given when it refused a write. */
  readonly nextStep?: string | undefined
}

export class ExhaustedError extends MeshError {
  readonly breaks: Exhausted['breaks']

  constructor(
    code: MeshError['code'],
    message: string,
    { breaks, ...init }: MeshErrorInit & Pick<Exhausted, 'breaks'>,
  ) {
    super(code, message, init)
    this.breaks = breaks
  }
}

export function exhaustedError(
  request: Routable,
  { failed, breaks, nextStep }: Exhausted,
  hasTime: boolean,
): MeshError {
  // If every node denied permission, use their messages as they are: each names its node and rule.
  if (hasTime && failed.length > 0 && failed.every(({ code }) => code === 'ERR_FORBIDDEN'))
    return new MeshError('ERR_FORBIDDEN', failed.map(({ message }) => message).join('. '), {
      details: { attempts: failed.length, started: 'no' },
    })
  const what = isStatement(request) ? 'answer' : 'begin the transaction'
  return new ExhaustedError(
    hasTime ? combinedCode(failed) : 'ERR_QUERY_TIMEOUT',
    `no node could ${what}${hasTime ? '' : ' in time'}. Tried ${describeFailed(failed)}`,
    {
      details: {
        attempts: failed.length,
        ...(isStatement(request) ? {} : { started: 'no' }),
      },
      breaks,
      ...(nextStep !== undefined && { nextStep }),
    },
  )
}

/**
 * Whether an attempt failed because a connection broke or could not be opened, so a retry may work.
 */
export function isBreak({ code }: Pick<FailedAttempt, 'code'>): boolean {
  return code === 'ERR_PEER_UNREACHABLE' || code === 'ERR_QUERY_BROKEN'
}

export function describeFailed(failed: readonly FailedAttempt[]): string {
  return failed.map((attempt) => `${attempt.name}: ${attempt.message} (${attempt.code})`).join('; ')
}

/** Returns one error code that summarises the failures of all peers. */
function combinedCode(failed: readonly FailedAttempt[]): MeshError['code'] {
  // Ignore peers whose engine has no transactions: their refusal says nothing about the other
  // peers.
  const able = failed.filter(({ code }) => code !== 'ERR_TRANSACTION_UNSUPPORTED')
  if (able.length === 0) return 'ERR_TRANSACTION_UNSUPPORTED'
  const isEvery = (wanted: string): boolean => able.every(({ code }) => code === wanted)
  if (isEvery('ERR_OVERLOADED')) return 'ERR_OVERLOADED'
  if (isEvery('ERR_NOT_PRIMARY')) return 'ERR_NO_PRIMARY'
  return isEvery('ERR_QUORUM_LOST') ? 'ERR_QUORUM_LOST' : 'ERR_NO_HEALTHY_PEER'
}
