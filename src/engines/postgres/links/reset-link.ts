/** Resets the connection of a client that has left, so that the next one need not wait for that. */
import { guarded } from '../../../base/background.ts'
import { writeTo } from '../../../base/streams/direct-socket.ts'
import type { PooledConnection } from '../pool/pooled-connection.ts'
import {
  type MessageHandler,
  MessageReader,
} from '../../../postgres-protocol/wire/message-reader.ts'
import { MessageWriter } from '../../../postgres-protocol/wire/message-writer.ts'
import { handleDiscarded, type LinkState } from './server-link.ts'
import { cut } from '../connections/query-run.ts'

const ANSWER_MS = 5_000
const writer = new MessageWriter()
/** Most clients of a node have the same settings. */
let latest = { settings: '', messages: writer.query('DISCARD ALL').take() }

/** `settings` is a query to run after the reset, or empty. */
export function resetLink(
  { client, session, linkState, reported }: PooledConnection,
  settings: string,
  finish: (outcome: 'clean' | 'broken') => void,
): void {
  const state = linkState as LinkState
  const reader = new MessageReader()
  let unanswered = settings === '' ? 1 : 2
  const fail = (): void => cut(client)
  const handler: MessageHandler = {
    handleRows: () => undefined,
    handleMessage: (type, body) => {
      if (type === 'E') fail()
      if (type === 'S') reported.set(...(body.toString().split('\0', 2) as [string, string]))
      if (type !== 'Z' || --unanswered > 0) return
      clearTimeout(timer)
      session.handOver(null)
      handleDiscarded(state)
      state.settings = settings
      finish(socket.destroyed ? 'broken' : 'clean')
    },
  }
  // The pool forgets a connection when its socket closes.
  const handleData = guarded((chunk: Buffer) => reader.push(chunk, handler), fail)
  const socket = session.handOver({ handleData })
  const timer = setTimeout(fail, ANSWER_MS).unref()
  writeTo(socket, messagesFor(settings))
}

function messagesFor(settings: string): Buffer {
  if (settings === latest.settings) return latest.messages
  writer.query('DISCARD ALL')
  latest = { settings, messages: (settings === '' ? writer : writer.query(settings)).take() }
  return latest.messages
}
