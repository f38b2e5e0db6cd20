/** What clients send and what happens to the servers meanwhile, as data. */

export const LAYOUTS = ['at the replica', 'at the primary', 'without a copy'] as const
export type Layout = (typeof LAYOUTS)[number]

export interface Settings {
  readonly consistency?: string
  readonly max_staleness?: string
  readonly route?: string
}

/** Each way to write the name of a setting. */
export const SPELLINGS = ['reedbase.%', '"reedbase.%"', '"reedbase"."%"', 'ReedBase."%"'] as const
type Spelling = (typeof SPELLINGS)[number]

export const READS = {
  table: 'SELECT * FROM t',
  stable: 'SELECT stable_rows()',
  volatile: 'SELECT volatile_rows()',
  /** PostgreSQL lets a function read a table although it is declared IMMUTABLE. */
  immutable: 'SELECT immutable_rows()',
  /** Takes an advisory lock by dynamic SQL, which the node cannot see in the stored code. */
  locking: 'SELECT stable_lock()',
} as const

/** Statements that show no rows of the table. In a block, each SELECT takes a snapshot. */
export const OTHERS = {
  constant: 'SELECT doubled(1)',
  lock: 'SELECT pg_advisory_lock_shared(7)',
  show: 'SHOW search_path',
  repeatable: 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ',
} as const

export type Statement =
  | { readonly kind: 'read'; readonly what: keyof typeof READS }
  | { readonly kind: 'other'; readonly what: keyof typeof OTHERS }
  | { readonly kind: 'begin'; readonly isReadOnly: boolean; readonly isRepeatable: boolean }
  | { readonly kind: 'commit' }
  | { readonly kind: 'write' }
  /** SET outside a block, and SET LOCAL within one. */
  | {
      readonly kind: 'set'
      readonly name: keyof Settings
      readonly value: string
      readonly spelling: Spelling
    }
  /** Keeps the session's position in the cookie that all sessions share. */
  | { readonly kind: 'position'; readonly spelling: Spelling }
  /** Gives the cookie to `reedbase.after`. */
  | { readonly kind: 'after'; readonly spelling: Spelling | 'set_config' }

export interface Batch {
  readonly kind: 'batch'
  readonly session: number
  readonly protocol: 'simple' | 'unnamed' | 'prepared'
  readonly statements: readonly Statement[]
}

export interface Outage {
  /** `silence` cuts the primary off from the node only, so that others go on writing. */
  readonly kind: 'crash' | 'failover' | 'silence'
  readonly forMs: number
  /** Whether the commits that the replica lacks are lost. */
  readonly loses: boolean
}

/** A server is up, but fails the statements that need its table, or keeps them waiting. */
export interface Sickness {
  readonly kind: 'damage' | 'lock'
  readonly at: 'primary' | 'replica'
  readonly forMs: number
  /** Whether a statement that waits for the lock ends just before its cancel arrives. */
  readonly outrunsCancel: boolean
}

export type Step =
  | Batch
  | Outage
  | Sickness
  /** The session ends, and logs in again for its next batch. */
  | { readonly kind: 'reconnect'; readonly session: number }
  /** A commit through another node, whose position goes into the cookie. */
  | { readonly kind: 'commit elsewhere' }
  /** Infinity pauses the replay. */
  | { readonly kind: 'lag'; readonly lagMs: number }
  | { readonly kind: 'wait'; readonly forMs: number }

export interface Login {
  readonly isReadOnly: boolean
  readonly settings: Settings
}

export interface Program {
  /** Seeds the node's chance and the order of the servers' messages. */
  readonly seed: number
  readonly layout: Layout
  /** Whether the node has measured a long round trip to the primary. */
  readonly isPrimaryFar: boolean
  readonly logins: readonly Login[]
  readonly steps: readonly Step[]
}
