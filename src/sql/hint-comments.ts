/**
 * Reads route hints from the comments of a statement. Any client can put them before its first
 * word or right after it:
 *
 *     /*+ rdb: zone=eu-west/r1, max-staleness=5s, strategy=peak-ewma *\/ SELECT …
 *     SELECT /*+ rdb: local-only *\/ …
 *
 * Hints anywhere else are errors, because an ignored hint is worse than none. The same text in
 * strings, quoted names and other comments is no hint.
 *
 * There are no strings before the first word, so text in a string can never become a hint, even on
 * a server with other rules for strings.
 */
import { MeshError } from '../base/errors.ts'
import { decodeHints, NO_HINTS, type RouteHints } from './hints.ts'
import { SqlLexer } from './lexer.ts'

export interface HintComments {
  /** The hints after `rdb:`, in source order. */
  readonly texts: readonly string[]
  /** Offsets of the hint comments in the statement. */
  readonly starts: readonly number[]
  /** Offset of the first misplaced hint, or null. */
  readonly strayAt: number | null
}

const NONE: HintComments = Object.freeze({ texts: [], starts: [], strayAt: null })

const anywhere = /\/\*\+\s*rdb:/
const opening = /^\/\*\+\s*rdb:/

/**
 * Combines the hints of a statement and its request. Later comments override earlier ones, and the
 * request overrides all comments. Within one comment, hints must not contradict each other.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function readHints(sql: string, requestHints: Partial<RouteHints>): RouteHints {
  const { texts, strayAt } = findHintComments(sql)
  if (strayAt !== null)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the hint at character ${strayAt + 1} is in the middle of the statement, where hints are not read`,
      {
        nextStep:
          'Put /*+ rdb: … */ at the beginning of the statement, or right after its first word: SELECT /*+ rdb: … */ ….',
        details: { started: 'no', position: strayAt },
      },
    )
  let hints = NO_HINTS
  for (const text of texts) hints = { ...hints, ...decodeHints(text) }
  return { ...hints, ...requestHints }
}

/**
 * Refuses hints in a statement of a transaction, which always runs where the transaction began.
 * `strict` is allowed, because it does not move a statement.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function refuseHints(sql: string): void {
  const { texts, strayAt } = findHintComments(sql)
  if (strayAt === null && texts.every((text) => /^\s*strict\s*(=\s*\w+\s*)?$/.test(text))) return
  throw new MeshError(
    'ERR_OPTION_INVALID',
    'a statement of a transaction cannot have hints: it runs where the transaction began',
    {
      nextStep:
        'Give the hints to the begin: route, priority or session in the options of transaction(), or --route.',
      details: { started: 'no' },
    },
  )
}

export function findHintComments(sql: string): HintComments {
  // Nearly all statements have no hints: leave early.
  if (!sql.includes('/*+') || !anywhere.test(sql)) return NONE
  const texts: string[] = []
  const starts: number[] = []
  const lastAt = sql.lastIndexOf('/*+')
  const lexer = new SqlLexer(sql, 'unknown')
  let tokens = 0
  let isHintAllowed = true
  // The engine reports a comment that is not closed.
  while (lexer.end <= lastAt && lexer.nextWithComments() !== null && lexer.isClosed) {
    if (lexer.kind !== 'comment') {
      isHintAllowed = tokens++ === 0 && lexer.kind === 'word'
      continue
    }
    const head = opening.exec(lexer.text)?.[0]
    if (head === undefined) continue
    if (!isHintAllowed) return { texts, starts, strayAt: lexer.start }
    texts.push(sql.slice(lexer.start + head.length, lexer.end - 2))
    starts.push(lexer.start)
  }
  return { texts, starts, strayAt: null }
}
