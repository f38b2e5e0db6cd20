/** Control method of `rdb users:…`. */
import { invalid } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import type { UserCommand } from './core/commands.ts'
import type { UserService } from './user-service.ts'
import { readUserCommand } from './wire/users.ts'

export interface Deps {
  readonly users: { readonly service: UserService }
}

export const userMethods = {
  /** Changes a user at every member. */
  'users-change': method({ command: userCommand }, ({ users }: Deps, { command }) =>
    users.service.change(command),
  ),
}

function userCommand(value: unknown): UserCommand {
  const command = readUserCommand(value)
  if (command !== null) return command
  throw invalid('the change of a user is malformed')
}
