/** The parser's worker thread: parses statements and replies with their facts. */
import { createRequire } from 'node:module'
import { setFlagsFromString } from 'node:v8'
import { parentPort } from 'node:worker_threads'
import type * as PgQuery from 'libpg-query'
import { shortenStatement } from './long-statement.ts'
import { readFacts, type StatementFacts } from './statement-facts.ts'
import { readKinds, type StatementKind } from './statement-kinds.ts'

// Node 24 may abort the process if a thread ends while it imports CommonJS (nodejs/node#63323).
const { hasSqlDetails, loadModule, parseSync } = createRequire(import.meta.url)(
  'libpg-query',
) as typeof PgQuery

export type ParserAnswer =
  | { readonly kind: 'facts'; readonly facts: StatementFacts }
  | { readonly kind: 'kinds'; readonly kinds: readonly StatementKind[] }
  /** The tree is JSON, because copying a deep one to another thread can overflow the stack. */
  | { readonly kind: 'tree'; readonly json: string }
  | { readonly kind: 'refused'; readonly message: string; readonly position: number | null }
  /** The statement is too long even after shortening. */
  | { readonly kind: 'too-long'; readonly characters: number; readonly charactersMax: number }
  /** The parser's stack overflowed, so the thread must be replaced. */
  | { readonly kind: 'broken' }

/** Statements up to this length are not shortened. */
const SHORT_CHARACTERS_MAX = 16 << 10
/** The worst statement of this length takes about a second. */
const PARSED_CHARACTERS_MAX = 256 << 10

export interface ParserRequest {
  readonly id: number
  readonly sql: string
  /** The form of the reply. The positions of a tree count bytes. */
  readonly wants: 'facts' | 'kinds' | 'tree'
}

export interface ParserReply {
  readonly id: number
  readonly answer: ParserAnswer
}

/**
 * Parses without V8's optimizing compiler, which would take 600 MB and some seconds of CPU for the
 * parser's largest function. V8 decides this at a function's first call. The flag applies to the
 * whole process, so it is set only during the parse. Its value is the index of the one function
 * that may still be optimized.
 */
function parseUnoptimized(sql: string): unknown {
  setFlagsFromString('--wasm-tier-up-filter=0')
  try {
    return parseSync(sql)
  } finally {
    setFlagsFromString('--wasm-tier-up-filter=-1')
  }
}

function answer({ sql, wants }: ParserRequest): ParserAnswer {
  const attempt =
    sql.length > SHORT_CHARACTERS_MAX && wants !== 'tree' ? shortenStatement(sql) : null
  const shortened = attempt !== null && attempt.sql.length < sql.length ? attempt : null
  const parsed = shortened?.sql ?? sql
  if (parsed.length > PARSED_CHARACTERS_MAX)
    return { kind: 'too-long', characters: parsed.length, charactersMax: PARSED_CHARACTERS_MAX }
  try {
    const tree = parseUnoptimized(parsed)
    if (wants === 'kinds') return { kind: 'kinds', kinds: readKinds(tree) }
    return wants === 'tree'
      ? { kind: 'tree', json: JSON.stringify(tree) }
      : { kind: 'facts', facts: readFacts(tree) }
  } catch (error) {
    if (!hasSqlDetails(error)) return { kind: 'broken' }
    const position = error.sqlDetails?.cursorPosition ?? null
    return {
      kind: 'refused',
      message: error.message,
      position: position === null ? null : (shortened?.originOf(position) ?? position),
    }
  }
}

await loadModule()
parentPort?.on('message', (request: ParserRequest) => {
  parentPort?.postMessage({ id: request.id, answer: answer(request) } satisfies ParserReply)
})
