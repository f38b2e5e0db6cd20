/** The log of a node: readable lines on a terminal, JSON lines elsewhere. */
import { pino } from 'pino'
import type { NodeOptions } from '../../node/config/options.ts'
import type { Log } from '../../base/log.ts'
import { entryText } from '../logs/log-text.ts'
import { escapeControls } from '../output/terminal-text.ts'

export interface LoggerOptions {
  readonly level: NodeOptions['logLevel']
  readonly format: NodeOptions['logFormat']
  /** Whether stdout is a terminal. */
  readonly isTerminal: boolean
  readonly color: boolean
  /** File descriptor to write to. Defaults to stdout. */
  readonly fd?: number | undefined
  /** A second receiver of the log, which gets each line as JSON. */
  readonly copy?: { add(line: string): void } | null
}

/** Limit of the buffer for lines that cannot be written, for example on a full disk. */
const unwrittenBytesMax = 1 << 20

export async function createLogger({
  level,
  format,
  isTerminal,
  color,
  fd = 1,
  copy = null,
}: LoggerOptions): Promise<Log> {
  const settings = {
    level,
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
  }
  // Synchronous, so that no line is lost when the process ends suddenly.
  const destination = pino.destination({ fd, sync: true, maxLength: unwrittenBytesMax })
  destination.on('error', () => {
    // A failing log must not stop the node, and there is nowhere else to report the failure.
  })
  const isPretty = format === 'pretty' || (format === 'auto' && isTerminal)
  const prettify = isPretty ? await createPrettifier({ level, color }) : null
  const write = (line: string): void => {
    // JSON leaves some control characters as they are. Their escapes mean the same in JSON.
    const json = escapeControls(line)
    destination.write(prettify?.(line) ?? json)
    copy?.add(json)
  }
  // The type leaves out pino's index signature, which a promise cannot carry.
  const log: Log = pino(settings, { write })
  return log
}

/** pino-pretty's own stream is not used: it would close for good after a failed write. */
async function createPrettifier({
  level,
  color,
}: Pick<LoggerOptions, 'level' | 'color'>): Promise<(line: string) => string> {
  const { prettyFactory } = await import('pino-pretty')
  const prettify = prettyFactory({
    colorize: color,
    translateTime: 'SYS:HH:MM:ss.l',
    ignore: 'pid,hostname',
    // Show only the message, except at level debug, where the fields help to find a fault.
    hideObject: level !== 'debug',
    messageFormat: entryText,
  })
  return (line) => prettify(JSON.parse(line, escapeField))
}

/** Escapes each text before the colours of the line are added. */
function escapeField(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? escapeControls(value) : value
}
