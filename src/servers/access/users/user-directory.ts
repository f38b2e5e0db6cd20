import type { UserAccess } from './core/users.ts'
import type { UserListener } from './user-store.ts'

/** Users as the servers of database protocols look them up. */
export interface UserDirectory {
  readonly isEmpty: boolean
  /** Null for an unknown user. */
  accessOf(name: string): UserAccess | null
  /** Returns a function that unsubscribes the listener. */
  observe(listener: UserListener): () => void
  /** For the made-up salts of unknown users, which must look alike at every node and start. */
  readonly decoySecret: Uint8Array
}
