/** Reads the batches in a client's messages, and the SQL that they run. */
import { crc32 } from 'node:zlib'
import { FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import { afterName, statementAt, textAt } from '../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../postgres-protocol/wire/message-splitter.ts'

export const NO_BYTES: Buffer = Buffer.alloc(0)
export const TERMINATE: Buffer = Buffer.of(FrontendMessage.terminate, 0, 0, 0, 4)

const OF_PORTAL = 0x50
const { parse, bind, describe, execute, close, flush } = FrontendMessage

/** Whether the server may keep its answer to a message of this type until a Sync or a Flush. */
function isDeferred(type: number | undefined): boolean {
  return type === bind || type === execute || type === describe || type === parse || type === close
}

/** Whether the server answers a message of this type with ReadyForQuery. */
export function endsBatch(type: number | undefined): boolean {
  return (
    type === FrontendMessage.sync ||
    type === FrontendMessage.query ||
    type === FrontendMessage.functionCall
  )
}

export function endsBatchOrCopy(type: number | undefined): boolean {
  return endsBatch(type) || type === FrontendMessage.copyDone || type === FrontendMessage.copyFail
}

/** Returns the messages up to the end of the first batch; all of them if it does not end. */
export function firstBatch(messages: Buffer, isEnd = endsBatch): Buffer {
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    if (isEnd(messages[at])) return upTo(messages, messageEnd(messages, at))
  return messages
}

/** Returns the last `count` batches of messages that end with a batch. */
export function lastBatches(messages: Buffer, count: number): Buffer {
  const starts = [0]
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    if (endsBatch(messages[at])) starts.push(messageEnd(messages, at))
  return messages.subarray(starts.at(-1 - count))
}

function upTo(messages: Buffer, end: number): Buffer {
  return end === messages.length ? messages : messages.subarray(0, end)
}

/** Returns a Query or Parse message with another text. */
export function withText(message: Buffer, sql: string): Buffer {
  const start = message[0] === parse ? afterName(message, MESSAGE_HEAD_BYTES) : MESSAGE_HEAD_BYTES
  const rest = message.subarray(message.indexOf(0, start))
  const replaced = Buffer.concat([message.subarray(0, start), Buffer.from(sql), rest])
  replaced.writeInt32BE(replaced.length - 1, 1)
  return replaced
}

export function typesIn(messages: Buffer): number[] {
  const types: number[] = []
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    types.push(messages[at] as number)
  return types
}

export function lastTypeIn(messages: Buffer): number | undefined {
  let type: number | undefined
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) type = messages[at]
  return type
}

/**
 * Returns the offset of a Terminate, or else that of the last messages for which the client cannot
 * expect an answer yet.
 */
export function deferredFrom(messages: Buffer): number {
  let from = 0
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    if (messages[at] === FrontendMessage.terminate) return at
    else if (!isDeferred(messages[at])) from = messageEnd(messages, at)
  return from
}

/** Whether the messages only prepare and describe one statement, and await that. */
export function isPreparation(types: readonly number[]): boolean {
  return types.length === 3 && types[0] === parse && types[1] === describe && types[2] === flush
}

/** Whether the messages prepare or describe statements, and run none. */
export function onlyPrepares(messages: Buffer): boolean {
  const prepares = (type: number): boolean =>
    type === parse || type === describe || type === flush || type === FrontendMessage.sync
  return typesIn(messages).every(prepares) && !leavesBatchOpen(messages)
}

/** Whether the messages end within a batch, in whose transaction anything may follow. */
export function leavesBatchOpen(messages: Buffer): boolean {
  if (endsBatch(lastTypeIn(messages))) return false
  const types = typesIn(messages)
  const open = types.slice(types.findLastIndex(endsBatch) + 1)
  return open.some(isDeferred) && !isPreparation(open)
}

/** Whether the messages bind a named portal, which lasts until the end of its transaction. */
export function opensPortal(messages: Buffer): boolean {
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    if (messages[at] === bind && messages[at + MESSAGE_HEAD_BYTES] !== 0) return true
  return false
}

/** Returns the named portals that the messages bind (true) or close (false), in their order. */
export function portalSteps(messages: Buffer): Array<readonly [name: string, isBound: boolean]> {
  const steps: Array<readonly [string, boolean]> = []
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const [type, body] = [messages[at], at + MESSAGE_HEAD_BYTES]
    if (type === bind && messages[body] !== 0) steps.push([textAt(messages, body), true])
    if (type === close && messages[body] === OF_PORTAL)
      steps.push([textAt(messages, body + 1), false])
  }
  return steps
}

/** Returns a digest of the texts and parameters in the messages, without the names they use. */
export function valuesIn(messages: Buffer): number {
  let digest = 0
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const [type, body] = [messages[at], at + MESSAGE_HEAD_BYTES]
    // A named statement is prepared only once, but an unnamed one may have constants.
    const isText = type === FrontendMessage.query || (type === parse && messages[body] === 0)
    const start = type === bind ? afterName(messages, afterName(messages, body)) : body
    if (isText || type === bind)
      digest = crc32(messages.subarray(start, messageEnd(messages, at)), digest)
  }
  return digest
}

/** Whether the messages would remove the unnamed statement, as a Parse does even if it fails. */
export function replacesUnnamed(messages: Buffer): boolean {
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    if (messages[at] === FrontendMessage.query) return true
    if (messages[at] === parse && messages[at + MESSAGE_HEAD_BYTES] === 0) return true
  }
  return false
}

export interface MessageTexts {
  /** SQL that the messages prepare, bind or run; null if they call a function by its number. */
  readonly named: readonly string[] | null
  /** SQL that the messages run, in order; null if some of it is unknown. */
  readonly run: readonly string[] | null
  /** Whether they bind a statement whose text the node does not have. */
  readonly bindsUnknown?: true
}

/** The text of the commonest batches: one query, or one run of a new statement without a name. */
function onlyTextIn(messages: Buffer): string | null {
  const body = MESSAGE_HEAD_BYTES
  let at = messages.length === 0 ? 0 : messageEnd(messages, 0)
  if (messages[0] === FrontendMessage.query && at === messages.length) return textAt(messages, body)
  if (messages[0] !== parse || messages[body] !== 0 || messages[body + 1] === 0) return null
  if (messages[at] !== bind || messages[at + body] !== 0 || messages[at + body + 1] !== 0)
    return null
  at = messageEnd(messages, at)
  if (messages[at] === describe) at = messageEnd(messages, at)
  if (messages[at] !== execute || messages[at + body] !== 0) return null
  at = messageEnd(messages, at)
  const isLast = messages[at] === FrontendMessage.sync && at + body === messages.length
  return isLast ? textAt(messages, body + 1) : null
}

/** Returns the SQL of the messages. `textOf` looks up statements prepared earlier. */
export function textsIn(
  messages: Buffer,
  textOf: (name: string) => string | undefined,
): MessageTexts {
  const only = onlyTextIn(messages)
  if (only !== null) return { named: [only], run: [only] }
  const named = new Set<string>()
  const run: Array<string | undefined> = []
  const parsed = new Map<string, string>()
  const lookedUp = new Set<string>()
  const portals = new Map<string, string | undefined>()
  let bindsUnknown = false
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const type = messages[at]
    const body = at + MESSAGE_HEAD_BYTES
    if (type === FrontendMessage.functionCall) return { named: null, run: null }
    if (type === execute) run.push(portals.get(textAt(messages, body)))
    else if (type === FrontendMessage.query) {
      const sql = textAt(messages, body)
      named.add(sql)
      run.push(sql)
    } else if (type === parse) {
      const name = statementAt(messages, body)
      const sql = textAt(messages, afterName(messages, body))
      // Once the messages are sent, `textOf` returns this text in place of the earlier one.
      if (lookedUp.has(name)) run.push(undefined)
      parsed.set(name, sql)
      named.add(sql)
    } else if (type === bind) {
      const name = statementAt(messages, afterName(messages, body))
      if (!parsed.has(name)) lookedUp.add(name)
      const sql = parsed.get(name) ?? textOf(name)
      // The text is empty if the session had too many statements to save it.
      portals.set(textAt(messages, body), sql === '' ? undefined : sql)
      if (sql !== undefined) named.add(sql)
      bindsUnknown ||= sql === undefined || sql === ''
    }
  }
  return {
    named: [...named],
    run: run.every((sql) => sql !== undefined) ? run : null,
    ...(bindsUnknown && { bindsUnknown }),
  }
}

/** Returns the batches up to and with the first that binds a matching named statement. */
export function batchesUntilBind(messages: Buffer, matches: (name: string) => boolean): Buffer {
  if (firstBatch(messages).length === messages.length) return messages
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    if (messages[at] !== FrontendMessage.bind) continue
    const name = statementAt(messages, messages.indexOf(0, at + MESSAGE_HEAD_BYTES) + 1)
    if (name !== '' && matches(name))
      return messages.subarray(0, at + firstBatch(messages.subarray(at)).length)
  }
  return messages
}
