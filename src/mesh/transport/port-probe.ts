import type { ConnectOutcome } from '../../base/streams/connect-once.ts'

/** Checks whether anything listens at a TCP address. */
export type PortProbe = (
  multiaddrs: readonly string[],
  timeoutMs: number,
) => Promise<ConnectOutcome>
