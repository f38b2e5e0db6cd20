/**
 * Route hints as text: for people, in a comment or after `--route`, and for requests.
 *
 *     zone=eu-west/r1, max-staleness=5s, strategy=peak-ewma
 *
 * Unknown words are errors, because an ignored hint is worse than none.
 */
import { readWantedLabel } from '../base/core/labels.ts'
import { CONSISTENCIES, type Consistency, readConsistency } from '../base/core/consistency.ts'
import { readDuration } from '../base/options/core/quantity.ts'
import { PRIORITIES, type Priority } from '../base/core/priority.ts'
import { MeshError } from '../base/errors.ts'

export const HINT_TEXT_CHARACTERS_MAX = 1_024
/** Maximum length of a session name. */
export const SESSION_CHARACTERS_MAX = 128

type Word = readonly [name: string, value: string | null]

const priorities: readonly string[] = PRIORITIES
const forms =
  'local-only, prefer-remote, zone=…, label=…, max-staleness=…, consistency=…, strategy=…, within=…, cheapest, priority=…, session=…, strict'

export function encodeHints(hints: Partial<RouteHints>): string {
  return wordsOf(hints)
    .map(([name, value]) => (value === null ? name : `${name}=${value}`))
    .join(', ')
}

/** Returns only the hints in the text. @throws MeshError ERR_OPTION_INVALID */
export function decodeHints(text: string): Partial<RouteHints> {
  if (text === '') return {}
  if (text.length > HINT_TEXT_CHARACTERS_MAX)
    throw invalid(
      `the hints take ${text.length} characters; at most ${HINT_TEXT_CHARACTERS_MAX} are read`,
    )
  const words = text.split(',').map((part): Word => {
    const word = part.trim()
    const equals = word.indexOf('=')
    return equals < 0
      ? [word, null]
      : [word.slice(0, equals).trimEnd(), word.slice(equals + 1).trimStart()]
  })
  return readWords(words.filter(([name, value]) => name !== '' || value !== null))
}

/** Applies the rules for text to hints from a program. @throws MeshError ERR_OPTION_INVALID */
export function checkHints(hints: Partial<RouteHints>): Partial<RouteHints> {
  return readWords(wordsOf(hints))
}

function wordsOf({
  localOnly,
  preferRemote,
  zone,
  labels,
  maxStalenessMs,
  consistency,
  strategy,
  priority,
  session,
  strict,
  withinMs,
  cheapest,
}: Partial<RouteHints>): readonly Word[] {
  const words: Word[] = []
  if (localOnly === true) words.push(['local-only', null])
  if (preferRemote === true) words.push(['prefer-remote', null])
  addWord(words, 'zone', zone)
  if (typeof maxStalenessMs === 'number')
    words.push(['max-staleness', millisecondsText(maxStalenessMs)])
  addWord(words, 'consistency', consistency)
  addWord(words, 'strategy', strategy)
  addWord(words, 'priority', priority)
  addWord(words, 'session', session)
  if (strict !== undefined) words.push(['strict', strict ? null : 'off'])
  if (withinMs !== undefined) words.push(['within', millisecondsText(withinMs)])
  if (cheapest !== undefined) words.push(['cheapest', cheapest ? null : 'off'])
  if (labels !== undefined && labels !== null)
    for (const label of labels) words.push(['label', label])
  return words
}

/** Accepts any value, because JavaScript callers have no types. */
function addWord(words: Word[], name: string, value: unknown): void {
  if (value !== undefined && value !== null) words.push([name, String(value)])
}

/** Avoids the exponent that JavaScript writes for very large and small numbers. */
function millisecondsText(ms: number): string {
  return `${Number(Math.min(ms, Number.MAX_SAFE_INTEGER).toFixed(3))}ms`
}

function readWords(words: readonly Word[]): Partial<RouteHints> {
  const hints: { -readonly [Name in keyof RouteHints]?: RouteHints[Name] } = {}
  const seen = new Map<string, string | null>()
  for (const [name, value] of words) {
    // Only `label` may repeat, because a query can require several labels.
    if (name !== 'label' && (seen.get(name) ?? value) !== value)
      throw invalid(
        `the hints contradict each other: ${name} is both ${seen.get(name)} and ${value}`,
      )
    seen.set(name, value)
    switch (name) {
      case 'local-only':
      case 'prefer-remote':
        if (value !== null) throw invalid(`the hint ${name} takes no value`)
        // Both are set, so that the hint overrides its opposite in an earlier text.
        hints.localOnly = name === 'local-only'
        hints.preferRemote = name === 'prefer-remote'
        break
      case 'zone':
        hints.zone = requireValue(
          name,
          value,
          /^[\w.-]+(\/[\w.-]+)?$/,
          'a datacenter, or a datacenter and a rack as eu-west/r1',
        )
        break
      case 'label':
        if (value === null || readWantedLabel(value) === null)
          throw invalid('the hint label takes a key, or a key and a value as gpu=a100')
        hints.labels = [...(hints.labels ?? []), value]
        break
      case 'strategy':
        hints.strategy = requireValue(name, value, /^[\w-]+$/, 'the name of a strategy')
        break
      case 'max-staleness':
      case 'within': {
        const ms = readDuration(value)
        if (ms === null)
          throw invalid(`the hint ${name} takes a duration with its unit (ms, s, m, h)`)
        hints[name === 'within' ? 'withinMs' : 'maxStalenessMs'] = ms
        break
      }
      case 'consistency':
        hints.consistency = readConsistency(value)
        if (hints.consistency === null)
          throw invalid(`the hint consistency takes one of ${CONSISTENCIES.join(', ')}`)
        break
      case 'priority':
        if (value === null || !priorities.includes(value))
          throw invalid(`the hint priority takes one of ${priorities.join(', ')}`)
        hints.priority = value as Priority
        break
      case 'session':
        hints.session = requireValue(name, value, /^[\w.:@/-]+$/, 'letters, digits and . : @ / _ -')
        if (hints.session.length > SESSION_CHARACTERS_MAX)
          throw invalid(`a session's name has at most ${SESSION_CHARACTERS_MAX} characters`)
        break
      case 'strict':
      case 'cheapest':
        if (value !== null && value !== 'on' && value !== 'off')
          throw invalid(`the hint ${name} takes no value, or on or off`)
        hints[name] = value !== 'off'
        break
      default:
        throw invalid(`"${name.slice(0, 40)}" is no hint`)
    }
  }
  if (seen.has('local-only') && seen.has('prefer-remote'))
    throw invalid(
      'the hints contradict each other: local-only keeps the query here, prefer-remote sends it away',
    )
  return hints
}

function requireValue(name: string, value: string | null, pattern: RegExp, form: string): string {
  if (value === null || !pattern.test(value)) throw invalid(`the hint ${name} takes ${form}`)
  return value
}

function invalid(message: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, {
    nextStep: `Hints are ${forms}, separated by commas.`,
    details: { started: 'no' },
  })
}

/**
 * Routing preferences of a query, from a comment in its SQL or from client options. Zone, labels,
 * staleness and `preferRemote` apply to reads only: a write has one target, the primary, and only
 * `localOnly` and `pinnedTo` can keep it from there.
 */
export interface RouteHints {
  /** Run on this node or fail. */
  readonly localOnly: boolean
  /** Prefer a healthy peer even if this node could run the query. */
  readonly preferRemote: boolean
  /** `datacenter` or `datacenter/rack`; nodes elsewhere are excluded, this one too. */
  readonly zone: string | null
  /** Labels that a node must have, as `gpu` or `gpu=a100`; others are excluded, this one too. */
  readonly labels: readonly string[] | null
  /** Maximum lag behind the primary. A copy with an unknown lag is too stale. */
  readonly maxStalenessMs: number | null
  /** The commits that a read must see. Null to use the consistency of the database. */
  readonly consistency: Consistency | null
  /** Strategy to use instead of the database's. */
  readonly strategy: string | null
  /** Null to use the priority of the request. */
  readonly priority: Priority | null
  /** Name of the client's session. */
  readonly session: string | null
  /**
   * True: a read fails instead of warning. With either value, only nodes that report warnings take
   * the query.
   */
  readonly strict?: boolean
  /** How much further than the nearest copy a cheaper one may be; 0 ignores prices. */
  readonly withinMs?: number
  /** Leave even a healthy node for a cheaper copy. Absent: as the database is set. */
  readonly cheapest?: boolean
  /** PeerId of the node where the session wrote: run there, however loaded it is, or fail. */
  readonly pinnedTo: string | null
  /** PeerId of the node that serves the session's reads; used while that node is healthy. */
  readonly stickTo: string | null
  /** PeerId of the node that has the tables cached: first choice if the query leaves this node. */
  readonly warmAt: string | null
}

/** Whether the client has chosen where its statements run. */
export function namesPlace({
  localOnly,
  preferRemote,
  zone,
  labels,
}: Partial<RouteHints>): boolean {
  return localOnly === true || preferRemote === true || (zone ?? labels ?? null) !== null
}

/** Whether the hints may rule out some copies, instead of only preferring others. */
export function isBoundToPlace({
  localOnly,
  zone,
  labels,
  pinnedTo,
}: Partial<RouteHints>): boolean {
  return localOnly === true || (zone ?? labels ?? pinnedTo ?? null) !== null
}

export const NO_HINTS: RouteHints = Object.freeze({
  localOnly: false,
  preferRemote: false,
  zone: null,
  labels: null,
  maxStalenessMs: null,
  consistency: null,
  strategy: null,
  priority: null,
  session: null,
  pinnedTo: null,
  stickTo: null,
  warmAt: null,
})

/** Whether the hints say what a read must see. */
export function namesLevel({ consistency, maxStalenessMs }: Partial<RouteHints>): boolean {
  return (consistency ?? maxStalenessMs ?? null) !== null
}
