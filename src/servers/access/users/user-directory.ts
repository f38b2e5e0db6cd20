import type { UserAccess } from './core/users.ts'
import type { UserListener } from './user-store.ts'

/** Users as the servers of database protocols look them up. */
export interface UserDirectory {
  readonly isEmpty: boolean
  /** Returns null for an unknown user. */
  accessOf(name: string): UserAccess | null
  /** Returns a function that unsubscribes the listener. */
  observe(listener: UserListener): () => void
  /**
   * Seeds the fake salts of unknown users, which must be equal on every node and after restarts.
   */
  readonly decoySecret: Uint8Array
}
