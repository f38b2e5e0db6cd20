/** The role of a copy in replication. */
import type { Follower } from './follower/follower.ts'
import type { Source } from './source/source.ts'
import type { WriterLease } from './takeover/writer-lease.ts'

export interface SourceRole {
  readonly kind: 'source'
  readonly source: Source
  /** Null unless the source may be taken over. */
  readonly lease: WriterLease | null
}

export interface FollowerRole {
  readonly kind: 'follower'
  readonly follower: Follower
}

/** A plain copy has files of its own, which nobody has followed yet. */
export type CopyRole = { readonly kind: 'plain' } | SourceRole | FollowerRole
