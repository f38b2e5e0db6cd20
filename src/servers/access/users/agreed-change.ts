/**
 * Serializes changes of users across nodes that have a coordination group. The group stores the
 * last change of any user. A node must know that change before the group accepts its own as the
 * next one. So the second of two simultaneous changes of a user fails.
 */
import { applyUserCommand, type UserCommand } from './core/commands.ts'
import { isLater, type UserRecord, type Users, type UserVersion } from './core/users.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Coordination } from '../../../coordination/coordination.ts'
import { isLabel } from '../../../base/name-forms.ts'

const KEY = 'users'
const ATTEMPTS_MAX = 4
const TIMEOUT_MS = 5_000

export interface AgreedChangeDeps {
  readonly agreement: Pick<Coordination, 'values' | 'change'>
  readonly selfPeerId: string
  readonly users: () => Users
  /** Stores an agreed record. */
  readonly store: (record: UserRecord) => Promise<void>
  /**
   * Fetches the users that a member knows. Must not reject. A member with a change in progress
   * responds only after it has stored that change.
   */
  readonly learnFrom: (peerId: string) => Promise<void>
  /** Receives a promise for each agreement, which settles once the record is stored. */
  readonly handleCommitting: (committing: Promise<void>) => void
  readonly moment: () => { readonly nowWallMs: number; readonly tag: string }
}

interface LastChange extends UserVersion {
  readonly peerId: string
}

/**
 * Agrees on the change with the group, then stores it here.
 * @throws MeshError ERR_VALUE_CHANGED when the user was changed at another node at the same time;
 * ERR_OPTION_INVALID, ERR_NO_COORDINATION, ERR_DATA_DIR_UNUSABLE
 */
export async function agreeOnChange(command: UserCommand, deps: AgreedChangeDeps): Promise<void> {
  const { agreement, selfPeerId, users, learnFrom, handleCommitting, moment } = deps
  const { name } = command
  for (let attempt = 1; ; attempt++) {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const found = (await agreement.values(KEY, signal)).find(({ key }) => key === KEY)
    const last = found === undefined ? null : readLast(found.value)
    if (last !== null && !knows(users(), last)) {
      await learnFrom(last.peerId)
      // Conflict only if the record has now arrived. If it has not, the node that made the change
      // failed before storing it.
      if (last.name === name && knows(users(), last)) throw conflict(name)
    }
    const record = applyUserCommand(users(), command, moment()).get(name)
    if (record === undefined) throw new MeshError('ERR_INTERNAL', `${name} has no record`)
    const { version, tag } = record
    const value = JSON.stringify({ name, version, tag, peerId: selfPeerId })
    try {
      const change = { key: KEY, value, ifVersion: found?.version ?? 0 }
      const committing = agreement.change(change, signal).then(() => deps.store(record))
      handleCommitting(committing)
      return await committing
    } catch (error) {
      const isOvertaken = error instanceof MeshError && error.code === 'ERR_VALUE_CHANGED'
      if (!isOvertaken || attempt === ATTEMPTS_MAX) throw error
    }
  }
}

function knows(users: Users, last: UserVersion): boolean {
  const own = users.get(last.name)
  return own !== undefined && !isLater(last, own)
}

/** Returns null for a value that no node has written. */
function readLast(text: string): LastChange | null {
  try {
    const { name, version, tag, peerId } = JSON.parse(text) as Partial<LastChange>
    return isLabel(name) &&
      typeof version === 'number' &&
      typeof tag === 'string' &&
      typeof peerId === 'string'
      ? { name, version, tag, peerId }
      : null
  } catch {
    return null
  }
}

function conflict(name: string): MeshError {
  return new MeshError('ERR_VALUE_CHANGED', `${name} was changed at another node just now`, {
    nextStep: 'See rdb users:list, then run the command again if it is still needed.',
    details: { user: name },
  })
}
