/**
 * A logger for libp2p that writes nothing. The default one is silent, too, unless DEBUG is set, but
 * it builds a logger for each connection and stream, and asks the terminal for its colours.
 */
import type { ComponentLogger, Logger } from '@libp2p/interface'

const ignore = (): void => undefined

const silent: Logger = Object.assign(() => undefined, {
  error: ignore,
  trace: ignore,
  enabled: false,
  newScope: () => silent,
})

export const silentLogger: ComponentLogger = { forComponent: () => silent }
