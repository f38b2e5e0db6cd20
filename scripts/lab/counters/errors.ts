/** Sorts the errors of all kinds of client by what they say about a change. */

/** After `unknown` or `unexpected`, a commit that was sent may have been kept. */
export type Meaning = 'conflict' | 'rolled back' | 'unknown' | 'unexpected'

export interface Failure {
  /** A SQLSTATE, a code of the mesh, `refused` or `closed` for a socket, or `other`. */
  readonly code: string
  readonly meaning: Meaning
  readonly message: string
}

const CODES: Readonly<Record<Exclude<Meaning, 'unexpected'>, readonly string[]>> = {
  conflict: ['40001', 'ERR_TRANSACTION_CONFLICT'],
  'rolled back': [
    ...['57014', 'ERR_QUERY_TIMEOUT', 'ERR_QUERY_CANCELLED', '57P01', 'ERR_DRAINING'],
    ...['57P03', 'ERR_NO_PRIMARY', 'ERR_NO_HEALTHY_PEER', 'ERR_NOT_SERVING', 'ERR_QUORUM_LOST'],
    ...['ERR_PEER_UNREACHABLE', 'ERR_TRANSACTION_LOST', '53000', 'ERR_OVERLOADED', 'refused'],
    // A node that has just started may not know the database or its primary yet.
    ...['3D000', 'ERR_DATABASE_UNKNOWN', '25006', 'ERR_NOT_PRIMARY'],
  ],
  unknown: [
    ...['40003', 'ERR_QUERY_AMBIGUOUS', '08006', 'ERR_NO_NODE', 'closed'],
    // The lab kills the engine process a moment before its node.
    ...['54001', 'ERR_ENGINE_CRASHED'],
    // It also closes its library client of that node, which may come before the broken socket.
    'ERR_NODE_STOPPED',
  ],
}

/** How `pg`, `fetch` and Node.js report a broken socket. */
const CLOSED = /ECONNRESET|EPIPE|Connection terminated|not queryable|^fetch failed$|^terminated$/

export function failureOf(error: unknown): Failure {
  const { message } = error as Error
  const code = codeOf(error as Error)
  const meanings = Object.keys(CODES) as Array<keyof typeof CODES>
  const meaning = meanings.find((one) => CODES[one].includes(code)) ?? 'unexpected'
  return { code, meaning, message }
}

function codeOf({ code = '', message, cause }: NodeJS.ErrnoException): string {
  if (/^(\d|ERR_)/.test(code)) return code
  if (`${message} ${String(cause)}`.includes('ECONNREFUSED')) return 'refused'
  return CLOSED.test(message) ? 'closed' : 'other'
}
