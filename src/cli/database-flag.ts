/** `--database NAME` for the commands whose first argument is a database. */
import { type Command, InvalidArgumentError } from 'commander'
import { databaseNameForm } from '../base/name-forms.ts'
import { takesValue } from './own-arguments.ts'

const flag = '--database'

function takesDatabase(command: Command): boolean {
  return command.registeredArguments[0]?.name() === 'database'
}

export function addDatabaseFlag(command: Command): void {
  if (!takesDatabase(command)) return
  command.option(
    `${flag} <name>`,
    'the database, in place of the first argument',
    (name: string, earlier: string | undefined) => {
      if (earlier !== undefined) throw new InvalidArgumentError('Name only one database.')
      if (!databaseNameForm.test(name))
        throw new InvalidArgumentError('Name a database, as rdb db:databases does.')
      return name
    },
  )
}

/**
 * Copies the value of `--database` to the first argument, where the command reads it. An invalid
 * value is not copied: the parser of the flag reports it.
 */
export function withDatabaseArgument(args: readonly string[], program: Command): readonly string[] {
  const start = args.findIndex((arg) => !arg.startsWith('-'))
  const command = program.commands.find((known) => known.name() === args[start])
  if (command === undefined || !takesDatabase(command)) return args
  for (let index = start + 1; index < args.length && args[index] !== '--'; index++) {
    const arg = args[index] ?? ''
    if (arg === flag || arg.startsWith(`${flag}=`)) {
      const name = arg === flag ? (args[index + 1] ?? '') : arg.slice(flag.length + 1)
      return databaseNameForm.test(name) ? args.toSpliced(start + 1, 0, name) : args
    }
    if (takesValue(arg, command.options)) index++
  }
  return args
}
