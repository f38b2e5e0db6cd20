import type { Log } from '../../base/log.ts'

/** Adds the current trace id to each line of a log; `traceId` returns null outside a trace. */
export function tracedLog(log: Log, traceId: () => string | null): Log {
  const at =
    (level: 'debug' | 'info' | 'warn' | 'error'): Log['info'] =>
    (fields, message) => {
      const id = traceId()
      log[level](id === null ? fields : { ...fields, traceId: id }, message)
    }
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    child: (fields) => tracedLog(log.child(fields), traceId),
  }
}
