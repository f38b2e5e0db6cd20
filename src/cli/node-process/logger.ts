/** The log of a node: readable lines on a terminal, JSON lines elsewhere. */
import { pino } from 'pino'
import type { NodeOptions } from '../../node/config/options.ts'
import type { Log } from '../../base/log.ts'
import { escapeControls } from '../output/terminal-text.ts'

export interface LoggerOptions {
  readonly level: NodeOptions['logLevel']
  readonly format: NodeOptions['logFormat']
  /** Whether stdout is a terminal. */
  readonly isTerminal: boolean
  readonly color: boolean
  /** File descriptor to write to. Defaults to stdout. */
  readonly fd?: number
}

/** Limit of the buffer for lines that cannot be written, for example on a full disk. */
const unwrittenBytesMax = 1 << 20

export async function createLogger({
  level,
  format,
  isTerminal,
  color,
  fd = 1,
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
  if (format !== 'pretty' && !(format === 'auto' && isTerminal)) {
    // JSON leaves some control characters as they are. Their escapes mean the same in JSON.
    const write = (line: string): boolean => destination.write(escapeControls(line))
    // The type leaves out pino's index signature, which a promise cannot carry.
    const log: Log = pino(settings, { write })
    return log
  }
  const { prettyFactory } = await import('pino-pretty')
  const prettify = prettyFactory({
    colorize: color,
    translateTime: 'SYS:HH:MM:ss.l',
    ignore: 'pid,hostname',
    // Show only the message, except at level debug, where the fields help to find a fault.
    hideObject: level !== 'debug',
    messageFormat: (fields, key) =>
      `${String(fields[key])}${typeof fields['nextStep'] === 'string' ? ` Next: ${fields['nextStep']}` : ''}`,
  })
  // pino-pretty's own stream would close for good after a failed write.
  const log: Log = pino(settings, {
    write: (line: string) => destination.write(prettify(JSON.parse(line, escapeField))),
  })
  return log
}

/** Escapes each text before the colours of the line are added. */
function escapeField(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? escapeControls(value) : value
}
