/** Separates the options of `rdb` from SQL comments and from the options of a program it runs. */
import type { Command, Option } from 'commander'

type ValueOption = Pick<Option, 'long' | 'short' | 'required'>

/** Marks texts that commander would take for options. No argument of a process can hold it. */
const mark = '\0'
/** A text such as the SQL comment `-- monthly report`. No option has a space in its name. */
const comment = /^--[^\s=]*\s/

/** Marks the comments among the arguments, but not the values of options. */
export function markComments(args: readonly string[], options: readonly ValueOption[]): string[] {
  return args.map((arg, index) =>
    comment.test(arg) && !takesValue(args[index - 1] ?? '', options) ? `${mark}${arg}` : arg,
  )
}

/** Removes the mark from a parsed argument, or from each of a list. */
export function unmarked(argument: unknown): unknown {
  if (Array.isArray(argument)) return argument.map(unmarked)
  return typeof argument === 'string' && argument.startsWith(mark)
    ? argument.slice(mark.length)
    : argument
}

/** Returns whether the argument after this one is its value. */
export function takesValue(arg: string, options: readonly ValueOption[]): boolean {
  return options.some(
    ({ long, short, required }) =>
      required && (arg === long || (/^-\w+$/.test(arg) && `-${arg.at(-1)}` === short)),
  )
}

/**
 * Puts `--` before the first word of a command that `rdb` runs, as in `rdb lease:run NAME node
 * --version`, so that the words after it stay its own. If the arguments before `--` are missing,
 * drops the command, because commander would take its words for them instead of reporting that.
 */
export function separateCommand(args: readonly string[], program: Command): readonly string[] {
  const start = args.findIndex((arg) => !arg.startsWith('-'))
  const { registeredArguments = [], options = [] } =
    program.commands.find((command) => command.name() === args[start]) ?? {}
  const position = registeredArguments.findIndex((argument) => argument.name() === 'command')
  if (position < 0) return args
  let count = 0
  for (let index = start + 1; index < args.length; index++) {
    const arg = args[index] ?? ''
    if (arg === '--') return count < position ? args.slice(0, index) : args
    if (arg.startsWith('-') && arg !== '-') {
      if (takesValue(arg, options)) index++
    } else if (count++ === position) return [...args.slice(0, index), '--', ...args.slice(index)]
  }
  return args
}
