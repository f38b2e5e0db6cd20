/** Events and log lines of a running node as lines on a terminal. */
import { eventText } from '../../monitoring/events/event-text.ts'
import type { EventView, LogLineLevel, MonitorLine } from '../../monitoring/events/views.ts'
import type { Style, TextOutput } from '../context.ts'
import { withNextStep } from '../logs/log-text.ts'
import { counted, formatTime } from './format.ts'

const eventStyles: Readonly<Record<EventView['type'], Style>> = {
  'member-joined': 'green',
  'member-updated': 'cyan',
  'member-suspected': 'yellow',
  'member-refuted': 'green',
  'member-failed': 'red',
  'member-left': 'dim',
  'member-returning': 'cyan',
  'member-flapping': 'yellow',
  'member-settled': 'green',
  'path-degraded': 'yellow',
  'path-restored': 'green',
  'partition-suspected': 'red',
  'partition-healed': 'green',
  'partition-ended': 'dim',
  'quorum-lost': 'red',
  'quorum-regained': 'green',
  'peer-ejected': 'yellow',
  'peer-returned': 'green',
  'hotspot-detected': 'yellow',
  'hotspot-ended': 'green',
  'session-moved': 'yellow',
  'session-lost': 'yellow',
  failover: 'yellow',
  'server-joined': 'green',
  'server-failed': 'red',
  'server-returned': 'green',
  'server-promoted': 'yellow',
  'server-demoted': 'yellow',
  'server-removed': 'dim',
  'leader-elected': 'green',
  'leader-lost': 'red',
  'group-founded': 'green',
  'group-joined': 'cyan',
  'group-recovered': 'yellow',
  'lease-acquired': 'dim',
  'lease-lost': 'yellow',
  'name-conflict': 'yellow',
  'name-conflict-ended': 'green',
  'restart-began': 'cyan',
  'node-restarting': 'cyan',
  'node-restarted': 'green',
  'restart-done': 'green',
  'restart-stopped': 'red',
}
const levelStyles: Readonly<Record<LogLineLevel, Style>> = {
  debug: 'dim',
  info: 'cyan',
  warn: 'yellow',
  error: 'red',
}
const labelWidth = 'member-suspected'.length

export function eventLine(event: EventView, { style }: Pick<TextOutput, 'style'>): string {
  return `${formatTime(event.atWallMs)} ${style(eventStyles[event.type], event.type.padEnd(labelWidth))} ${eventText(event)}`
}

export function monitorLine(
  line: Exclude<MonitorLine, { readonly kind: 'end' }>,
  output: TextOutput,
): string {
  switch (line.kind) {
    case 'event':
      return eventLine(line.event, output)
    case 'log':
      return logLine(line, output)
    case 'lost':
      return output.style(
        'yellow',
        `… ${counted(line.count, 'line')} dropped because this terminal reads too slowly`,
      )
  }
}

/** Adds the fields at level debug, where the reader looks for a fault. */
function logLine(
  { atWallMs, level, message, fields }: Extract<MonitorLine, { readonly kind: 'log' }>,
  { style }: TextOutput,
): string {
  // pino logs an error as `err`.
  const { err, nextStep, ...details } = fields
  const cause =
    typeof err === 'object' && err !== null && 'message' in err && typeof err.message === 'string'
      ? `: ${err.message}`
      : ''
  const said = `${message}${cause}`
  const text = typeof nextStep === 'string' ? withNextStep(said, nextStep) : said
  const shown =
    level === 'debug' && Object.keys(details).length > 0
      ? ` ${style('dim', JSON.stringify(details))}`
      : ''
  return `${formatTime(atWallMs)} ${style(levelStyles[level], level.padEnd(labelWidth))} ${text}${shown}`
}
