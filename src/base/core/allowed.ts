/** The allow-list that all permission rules use. */

/** Everything, nothing, or these names: databases of a client, or PeerIds. */
export type Allowed = 'all' | 'none' | readonly string[]

export function isAllowed(allowed: Allowed, name: string): boolean {
  return allowed === 'all' || (allowed !== 'none' && allowed.includes(name))
}
