/** `/reedbase/steering/1.0`: an operator's questions and orders to a peer, in JSON. */
import { encodeJson, fieldsOf, isListOf, parseFields } from '../../../base/json-fields.ts'
import { isOrder, ORDERS_MAX, type PauseOrder } from '../../../databases/pauses/orders.ts'
import type { RequestProtocol } from '../../../mesh/membership/wire/decoding.ts'
import type {
  ClientView,
  DatabasePoolView,
  PoolingView,
} from '../../../monitoring/clients/views.ts'

/** Limit for the clients, and for the pools, in one answer. */
export const ROWS_MAX = 10_000

export type Question =
  | { readonly ask: 'list' }
  | { readonly ask: 'end'; readonly id: string }
  | { readonly ask: 'orders'; readonly orders: readonly PauseOrder[] }
  /** Gives one order, and asks what still uses its database. */
  | { readonly ask: 'pause'; readonly order: PauseOrder }

export interface Answer extends PoolingView {
  readonly isPaused: boolean
  /** The asker is not in `peers.settings`, or its question is unknown. */
  readonly isRefused: boolean
}

export const EMPTY_ANSWER: Answer = { clients: [], pools: [], isPaused: false, isRefused: false }

export const STEERING_REQUESTS: RequestProtocol<Question | null, Answer> = {
  id: '/reedbase/steering/1.0',
  bytesMax: 16 << 20,
  questionBytesMax: 2 << 20,
  question: { encode: encodeJson, decode: (bytes) => ({ ok: true, value: readQuestion(bytes) }) },
  answer: {
    encode: encodeJson,
    decode: (bytes) => {
      const { clients, pools, isPaused, isRefused } = parseFields(bytes)
      if (!isListOf(clients, isClient, ROWS_MAX) || !isListOf(pools, isPool, ROWS_MAX))
        return { ok: false, reason: 'malformed' }
      const flags = { isPaused: isPaused === true, isRefused: isRefused === true }
      return { ok: true, value: { clients, pools, ...flags } }
    },
  },
}

function readQuestion(bytes: Uint8Array): Question | null {
  const { ask, id, order, orders } = parseFields(bytes)
  if (ask === 'list') return { ask }
  if (ask === 'end' && typeof id === 'string') return { ask, id }
  if (ask === 'pause' && isOrder(order)) return { ask, order }
  return ask === 'orders' && isListOf(orders, isOrder, ORDERS_MAX) ? { ask, orders } : null
}

function isClient(value: unknown): value is ClientView {
  const { id, address, database, role, application, state, ...rest } = fieldsOf(value)
  const { waitingMs, connectedWallMs, isPinned, isProved, server, processId } = rest
  return (
    areOf('string', [id, address, database ?? '', role ?? '', application, state, server ?? '']) &&
    areOf('number', [waitingMs ?? 0, connectedWallMs, processId ?? 0]) &&
    areOf('boolean', [isPinned, isProved ?? false])
  )
}

function isPool(value: unknown): value is DatabasePoolView {
  const { database, server, role, ...counts } = fieldsOf(value)
  const { active, idle, pinned, waiting, longestWaitMs, budget } = counts
  return (
    areOf('string', [database, server, role]) &&
    areOf('number', [active, idle, pinned, waiting, longestWaitMs, budget])
  )
}

function areOf(type: 'string' | 'number' | 'boolean', values: readonly unknown[]): boolean {
  return values.every((value) => typeof value === type)
}
