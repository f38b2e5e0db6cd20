/** Turns the JSON lines of a log into lines for people. Any version may have written them. */
import { fieldsOf, parseFields } from '../../base/json-fields.ts'
import { EVIDENCE_REASONS } from '../../mesh/membership/core/members/event-reasons.ts'
import type { Style, TextOutput } from '../context.ts'
import { visible } from '../output/display-width.ts'
import { formatDay, formatTime } from '../output/format.ts'

type Fields = Readonly<Record<string, unknown>>

const entryStart = /(?=\{"level":"\w+","time":)/
const evidenceReasons = new Map<unknown, string>(Object.entries(EVIDENCE_REASONS))
const levelStyles = new Map<string, Style>([
  ['info', 'cyan'],
  ['warn', 'yellow'],
  ['error', 'red'],
])

/**
 * Parses a line. Other text, such as the report of a crash, becomes an entry with only `msg`. After
 * a torn write, the next entry begins in the same line.
 */
export function entriesOf(line: string): Fields[] {
  if (line.trim() === '') return []
  const entry = parsed(line)
  return entry === null ? line.split(entryStart).map((msg) => parsed(msg) ?? { msg }) : [entry]
}

/** `2026-07-14 14:03:07.042 info  two joined the mesh`, always in one line. */
export function entryLine(entry: Fields, { style }: Pick<TextOutput, 'style'>): string {
  const { time, level } = entry
  const text = visible(entryText(entry))
  const wallMs = typeof time === 'string' ? Date.parse(time) : NaN
  if (Number.isNaN(wallMs) || typeof level !== 'string') return text
  const label = style(levelStyles.get(level) ?? 'dim', visible(level).padEnd(5))
  return `${formatDay(wallMs)} ${formatTime(wallMs)} ${label} ${text}`
}

/** The message, with its cause and the next step. */
export function entryText({ msg, event, err, nextStep }: Fields): string {
  const text = memberText(fieldsOf(event)) ?? String(msg)
  const { message } = fieldsOf(err)
  const cause = typeof message === 'string' && !text.includes(message) ? ` (${message})` : ''
  const said = `${text}${cause}`
  if (typeof nextStep !== 'string' || text.includes(nextStep)) return said
  return withNextStep(said, nextStep)
}

/** Ends the message with a full stop if it lacks one, and adds the next step. */
export function withNextStep(message: string, nextStep: string): string {
  return `${message}${/[.!?…]$/.test(message) ? '' : '.'} Next: ${nextStep}`
}

/** Leaves out who reported and confirmed an event, and when. Null keeps the logged message. */
function memberText({ type, name, reason, evidence }: Fields): string | null {
  if (typeof name !== 'string' || typeof reason !== 'string') return null
  const why = evidenceReasons.get(evidence) ?? reason
  switch (type) {
    case 'member-joined':
      return `${name} ${reason.replace(/;.*/, '')}`
    case 'member-suspected':
      return `${name} may have failed: ${why}`
    case 'member-refuted':
      return `${name} answers again`
    case 'member-failed':
      return `${name} failed: ${why}`
    case 'member-updated':
      return reason.startsWith('raised its incarnation') ? `${name} says that it is alive` : null
    default:
      return null
  }
}

function parsed(text: string): Fields | null {
  const entry = parseFields(text)
  return typeof entry['msg'] === 'string' ? entry : null
}
