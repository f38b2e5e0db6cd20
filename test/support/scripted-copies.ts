/** Copies whose attempts end as a script says, behind a node's real placement. */
import { MeshError, type ErrorCode } from '../../src/base/errors.ts'
import type { Access } from '../../src/engines/engine.ts'
import type { QueryResponse } from '../../src/query-protocol/types.ts'
import { RetryBudget } from '../../src/queries/routing/core/retry-budget.ts'
import { settle } from './clock.ts'
import { fakeEngine } from './fake-engine.ts'
import { announcePrimary, answers, overloaded, read, setUp } from './query-service.ts'

const no = { started: 'no' }
const unknown = { started: 'unknown' }

/** The errors with which an attempt can end. */
export const ERRORS: Record<string, readonly [ErrorCode, MeshError['details']]> = {
  typo: ['ERR_SQL', { kind: '42601' }],
  timeout: ['ERR_QUERY_TIMEOUT', unknown],
  overloaded: ['ERR_OVERLOADED', no],
  forbidden: ['ERR_FORBIDDEN', no],
  minority: ['ERR_QUORUM_LOST', no],
  down: ['ERR_NOT_SERVING', no],
  draining: ['ERR_DRAINING', no],
  unreachable: ['ERR_PEER_UNREACHABLE', no],
  broken: ['ERR_QUERY_BROKEN', unknown],
  bug: ['ERR_INTERNAL', unknown],
  behind: ['ERR_TOO_STALE', { ...no, reason: 'position' }],
  old: ['ERR_TOO_STALE', { ...no, reason: 'lag' }],
  damaged: ['ERR_SQL', { kind: 'XX001' }],
  ended: ['ERR_NOT_SERVING', { ...no, loss: 'ended' }],
  lost: ['ERR_NOT_SERVING', { ...no, loss: 'lost' }],
  crashed: ['ERR_NOT_SERVING', { ...no, loss: 'crashed' }],
}

/** `silent`: the copy answers neither the request nor pings. */
export type Ending = string

export const LAYOUTS = {
  'a calm replica': { role: 'replica', local: {} },
  'an overloaded replica': { role: 'replica', local: overloaded },
  'the primary': { role: 'primary', local: {} },
  'a node without a copy': { role: null, local: {} },
} as const

export const TIMEOUT_MS = 3_000

/** Runs one request. `script` gets the copy and the number of the attempt, and names its end. */
export async function play(
  layout: keyof typeof LAYOUTS,
  access: Access,
  script: (copy: string, attempt: number) => Ending,
) {
  const { role, local } = LAYOUTS[layout]
  const attempts: Array<{ copy: string; ending: Ending; atMs: number }> = []
  const silent = new Set<string>()
  const run = (copy: string, signal: AbortSignal): Promise<QueryResponse> => {
    const ending = script(copy, attempts.length)
    attempts.push({ copy, ending, atMs: node.clock.nowMs() - startMs })
    if (ending === 'answer') return answers(copy)()
    if (ending === 'silent') {
      silent.add(copy)
      return new Promise((_, reject) =>
        signal.addEventListener('abort', () => reject(signal.reason as Error)),
      )
    }
    const [code, details] = ERRORS[ending]!
    return Promise.reject(
      new MeshError(code, `${copy} is ${ending}`, { details: { ...details, copy } }),
    )
  }
  const names = role === 'primary' ? ['near', 'far'] : ['near', 'far', 'main']
  const node = setUp({
    engine:
      role &&
      fakeEngine({
        role,
        classify: () => Promise.resolve(access),
        execute: ({ signal }) => run('self', signal),
      }),
    local,
    peers: names.map((peerId) => ({ peerId, role: peerId === 'main' ? 'primary' : 'replica' })),
    behaviour: Object.fromEntries(names.map((name) => [name, (_, signal) => run(name, signal)])),
    retryBudget: new RetryBudget({ perSecond: 100 }),
    waits: true,
    rescues: true,
    deps: {
      ping: (peerId) => (silent.has(peerId) ? new Promise(() => undefined) : Promise.resolve()),
    },
  })
  node.clock.advance(60_000)
  for (const name of ['near', 'far'])
    node.setMember(name, [{ name: 'db', role: 'replica', engine: 'test' }])
  if (role !== 'primary') announcePrimary(node, 'main')
  const startMs = node.clock.nowMs()
  const caller = new AbortController()
  const request = { access, sql: access === 'read' ? 'SELECT 1' : 'INSERT', timeoutMs: TIMEOUT_MS }
  const end: { result?: string | MeshError; atMs?: number } = {}
  void node
    .ask({ ...request, hints: { consistency: 'eventual' } }, caller.signal)
    .then(async (response) => (await read(response)).join())
    .catch((error: MeshError) => error)
    .then((result) => Object.assign(end, { result, atMs: node.clock.nowMs() - startMs }))
  // The stream of the client ends a request at its timeout.
  node.clock.setTimer(TIMEOUT_MS, () => caller.abort(new MeshError('ERR_QUERY_TIMEOUT', 'timeout')))
  await settle()
  for (let ms = 0; end.result === undefined && ms < 2 * TIMEOUT_MS; ms += 10) {
    node.clock.advance(10)
    await settle(1)
  }
  return { ...end, attempts, node }
}
