/** Holds the current users and their file. A change takes effect only after it is stored. */
import { loadUsers, saveUsers } from './users-file.ts'
import { presentUsers, type UserAccess, type Users } from './core/users.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { usersDigest } from './wire/users.ts'
import { Listeners } from '../../../base/listeners.ts'

const WAITING_CHANGES_MAX = 64

export interface UserListener {
  /** Reports that the user was removed, or that the user's rights changed. */
  handleRightsChanged(name: string): void
}

interface UserStoreDeps {
  readonly folderPath: string
  readonly log: Log
}

export class UserStore {
  readonly listeners: Listeners<UserListener>
  readonly #deps: UserStoreDeps
  #users: Users
  #digest: string
  #changing: Promise<void> = Promise.resolve()
  #waiting = 0

  private constructor(users: Users, deps: UserStoreDeps) {
    this.#users = users
    this.#digest = usersDigest(users)
    this.#deps = deps
    this.listeners = new Listeners(deps.log)
  }

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE */
  static async open(deps: UserStoreDeps): Promise<UserStore> {
    return new UserStore(await loadUsers(deps.folderPath), deps)
  }

  get users(): Users {
    return this.#users
  }

  get isEmpty(): boolean {
    return presentUsers(this.#users).length === 0
  }

  /** Members that know the same users have the same digest. */
  get digest(): string {
    return this.#digest
  }

  /** Runs changes one at a time. @throws MeshError ERR_OVERLOADED, ERR_DATA_DIR_UNUSABLE */
  async change(next: (users: Users) => Users): Promise<void> {
    if (this.#waiting >= WAITING_CHANGES_MAX)
      throw new MeshError('ERR_OVERLOADED', 'too many changes of users wait for the disk')
    this.#waiting++
    const turn = this.#changing
      .then(async () => {
        await this.#apply(next(this.#users))
      })
      .finally(() => {
        this.#waiting--
      })
    this.#changing = turn.catch(() => undefined)
    await turn
  }

  async #apply(users: Users): Promise<void> {
    const before = this.#users
    if (users === before) return
    await saveUsers(this.#deps.folderPath, users)
    this.#users = users
    this.#digest = usersDigest(users)
    for (const [name, { access }] of users) {
      const old = before.get(name)?.access ?? null
      if (old !== null && !isSameRights(old, access))
        this.listeners.notify((listener) => {
          listener.handleRightsChanged(name)
        })
    }
  }
}

function isSameRights(one: UserAccess, other: UserAccess | null): boolean {
  return (
    one.writes === other?.writes &&
    (one.monitors === true) === (other.monitors === true) &&
    JSON.stringify(one.databases) === JSON.stringify(other.databases)
  )
}
