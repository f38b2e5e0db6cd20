/** Changes of users that an operator asks for, at a running node or on its data folder. */
import { MeshError } from '../../../../base/errors.ts'
import {
  type ChangeMoment,
  changeUser,
  presentUsers,
  type UserAccess,
  type Users,
  USERS_MAX,
} from './users.ts'

export type UserCommand =
  | { readonly action: 'add'; readonly name: string; readonly access: UserAccess }
  | { readonly action: 'password'; readonly name: string; readonly verifier: string }
  | { readonly action: 'remove'; readonly name: string }

/** @throws MeshError ERR_OPTION_INVALID when adding an existing user or changing an unknown one */
export function applyUserCommand(users: Users, command: UserCommand, moment: ChangeMoment): Users {
  const { name } = command
  const access = users.get(name)?.access ?? null
  if (command.action === 'add') {
    if (access !== null)
      throw refuse(
        `there is a user ${name}`,
        `Change the password with rdb users:password ${name}, or remove the user first.`,
      )
    if (presentUsers(users).length >= USERS_MAX)
      throw refuse(`${USERS_MAX} users exist, which is the limit`, 'Remove unused users.')
    return changeUser(users, name, command.access, moment)
  }
  if (access === null)
    throw refuse(`no user is called ${name}`, 'List the users with rdb users:list.')
  const changed = command.action === 'remove' ? null : { ...access, verifier: command.verifier }
  return changeUser(users, name, changed, moment)
}

function refuse(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, { nextStep })
}
