/**
 * Checks whether anything listens at a TCP address. `open`: the host accepts the connection, also
 * for a hung process; `refused`: nothing listens; `silent`: no answer in time; null: this host
 * could not try.
 */
export type PortProbe = (
  multiaddrs: readonly string[],
  timeoutMs: number,
) => Promise<'open' | 'refused' | 'silent' | null>
