/**
 * The decision about a transaction across databases is one compare-and-set of a register: a row in
 * its DuckDB database, or else an agreed value. The coordinator writes a commit marker and recovery
 * an abort marker, both on condition of the same version, so the first writer wins.
 * The place of the register is the commit point site, as in Oracle's distributed transactions.
 *
 * Versions only rise. A marker may therefore be overwritten or deleted without letting a late
 * commit succeed, and a coordinator uses one register for one transaction after the other.
 */

export type Outcome = 'commit' | 'abort'

/** The site of transactions without a DuckDB database: the coordination group, or etcd. */
export const LOG = ''

/** A register at one version, which decides one transaction. */
export interface Register {
  /** The commit point site: the name of a DuckDB database, or `LOG`. Peers read this key. */
  readonly decider: string
  /** Distinguishes the commit point site from an earlier or later one of the same name. */
  readonly identity: string
  /** `PEER_ID.RANDOM`, with the PeerId of the coordinator. */
  readonly key: string
  readonly version: number
}

export interface StoredRegister {
  readonly key: string
  readonly version: number
  /** The last marker; empty in a new register. */
  readonly value: string
}

/** The registers of a commit point site at one moment. */
export interface SiteState {
  /** The identity of the commit point site; null until it has its first register. */
  readonly identity: string | null
  /** No deleted register had a higher version, and every new register gets a higher one. */
  readonly floor: number
  readonly registers: readonly StoredRegister[]
}

/** A PostgreSQL database of a transaction. `store` identifies it, whatever the mesh calls it. */
export interface Participant {
  readonly database: string
  readonly store: string
}

export interface Marker {
  readonly outcome: Outcome
  /** The version of the register that the marker has replaced. */
  readonly version: number
  /** The participants of a commit. The marker must stay until all of them have committed. */
  readonly participants: readonly Participant[]
}

/**
 * - `passed`: the register has moved on. The transaction has aborted, or has committed everywhere.
 * - `replaced`, `restored`: the site is another one, or has gone back to an earlier state. It
 *   may have lost a commit marker.
 */
export type Verdict = Outcome | 'passed' | 'replaced' | 'restored'

/** A verdict, and the version that the register has now; 0 if it is gone. */
export interface Decision {
  readonly verdict: Verdict
  readonly version: number
}

export function writeMarker({ outcome, version, participants }: Marker): string {
  const named = participants.map(({ database, store }) => `${database}=${store}`)
  return [outcome, version, ...named].join(' ')
}

export function abortMarker({ version }: Pick<Register, 'version'>): string {
  return writeMarker({ outcome: 'abort', version, participants: [] })
}

export function readMarker(value: string): Marker | null {
  const [outcome, version, ...named] = value.split(' ')
  if (outcome !== 'commit' && outcome !== 'abort') return null
  const participants = named.map((text) => {
    const [database = '', store = ''] = text.split('=')
    return { database, store }
  })
  return { outcome, version: Number(version), participants }
}

/** Returns null while the transaction is undecided: only a write of the register decides it. */
export function judge(register: Register, decisions: SiteState): Decision | null {
  const stored = decisions.registers.find(({ key }) => key === register.key)
  const version = stored?.version ?? 0
  const marker = readMarker(stored?.value ?? '')
  if (marker?.version === register.version) return { verdict: marker.outcome, version }
  if (decisions.identity !== register.identity) return { verdict: 'replaced', version }
  if ((stored?.version ?? decisions.floor) < register.version)
    return { verdict: 'restored', version }
  return version === register.version ? null : { verdict: 'passed', version }
}

/** The outcome for a branch that is still prepared; null if the verdict proves nothing. */
export function outcomeOf(verdict: Verdict): Outcome | null {
  if (verdict === 'replaced' || verdict === 'restored') return null
  return verdict === 'commit' ? 'commit' : 'abort'
}

export function coordinatorOf({ key }: Pick<Register, 'key'>): string {
  return key.slice(0, key.indexOf('.'))
}

/** The name of a transaction for operators. */
export function transactionId({ key, version }: Pick<Register, 'key' | 'version'>): string {
  return `${key.slice(key.indexOf('.') + 1)}-${version}`
}
