/** The form that all rules about permissions share: what or whom a rule admits. */

/** Everything, nothing, or these names: databases of a client, or PeerIds. */
export type Allowed = 'all' | 'none' | readonly string[]

export function isAllowed(allowed: Allowed, name: string): boolean {
  return allowed === 'all' || (allowed !== 'none' && allowed.includes(name))
}
