/** Resolves names written with a space for a colon, and suggests commands for unknown names. */
import { isNearlySame, nearestName } from '../base/options/suggestion.ts'
import { commandGroups } from './commands/list.ts'

const entries = Object.values(commandGroups).flat()
export const commandNames: readonly string[] = entries.map(({ name }) => name)
const destructiveNames = entries
  .filter(({ isDestructive }) => isDestructive === true)
  .map(({ name }) => name)
/** Prefixes of names with a colon: `lease` for `lease:run`, `db` and `db:routing`. */
const families: readonly string[] = [
  ...new Set(
    commandNames.flatMap((name) => {
      const parts = name.split(':')
      return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join(':'))
    }),
  ),
]
/** Names that users expect from other tools, with the commands that do those jobs here. */
const GUESSES: ReadonlyMap<string, string> = new Map([
  ['db:backup', 'db:export (one database) or backup (the whole node)'],
  ['db:dump', 'db:export (one database) or backup (the whole node)'],
  [
    'db:restore',
    'db:recover (an earlier state), archive:restore (from an archive) or restore (from a backup)',
  ],
  ['db:list', 'db:databases'],
  ['db:ls', 'db:databases'],
  ['db:status', 'db:nodes (one database) or db:databases (all)'],
  ['db:add', 'db:register (an existing database) or db:create (a new one)'],
])
const PARTS_MAX = Math.max(...commandNames.map((name) => name.split(':').length))

/** Accepts `rdb lease run` for `rdb lease:run`, also after `help` and `--no-color`. */
export function withJoinedName(args: readonly string[]): readonly string[] {
  const [first, ...others] = args
  if (first === 'help' || first === '--no-color') return [first, ...withJoinedName(others)]
  for (let parts = PARTS_MAX; parts > 1; parts--) {
    const name = args.slice(0, parts).join(':')
    if (commandNames.includes(name)) return [name, ...args.slice(parts)]
  }
  return args
}

/** Describes an unknown command, with those that the user may mean. `next` is the word after it. */
export function unknownCommandText(given: string, next = ''): string {
  const unknown = `unknown command ${JSON.stringify(given)}`
  if (/^\.{0,2}\//.test(given)) return `${unknown}; to serve that path, put start before it`
  const name = given.replace(/:$/, '')
  const words = families.includes(name) ? [name, next] : [name]
  const guessed = GUESSES.get(words.join(':'))
  if (guessed !== undefined)
    return `unknown command ${JSON.stringify(words.join(' '))}; did you mean ${guessed}?`
  if (families.includes(name)) {
    const meant = nearestOf(name, next)
    return meant === null
      ? `${unknown}; choose ${choiceOf(name)}`
      : `unknown command ${JSON.stringify(`${given} ${next}`)}; did you mean ${meant}?`
  }
  const colon = Math.max(0, name.lastIndexOf(':'))
  const family = name.slice(0, colon)
  const isFamilyKnown = families.includes(family)
  const meant = isFamilyKnown ? nearestOf(family, name.slice(colon + 1)) : nearestCommand(name)
  if (meant !== null) return `${unknown}; did you mean ${choiceOf(meant)}?`
  return isFamilyKnown ? `${unknown}; choose ${choiceOf(family)}` : unknown
}

/** Returns the command of the family whose last words are nearest. */
function nearestOf(family: string, action: string): string | null {
  const start = `${family}:`
  const known = commandNames.filter((name) => name.startsWith(start))
  const nearest = nearestName(
    action,
    known.map((name) => name.slice(start.length)),
  )
  return nearest === null ? null : unlessRisky(start + action, start + nearest)
}

function nearestCommand(name: string): string | null {
  const harmless = commandNames.filter((known) => !destructiveNames.includes(known))
  const [only, ...others] = harmless.filter((known) => known.endsWith(`:${name}`))
  if (only !== undefined && others.length === 0) return only
  const nearest = nearestName(name, [...harmless, ...families, ...destructiveNames])
  return nearest === null ? null : unlessRisky(name, nearest)
}

/** Drops a suggestion that stops or deletes something, unless just one letter is wrong. */
function unlessRisky(name: string, suggestion: string): string | null {
  return destructiveNames.includes(suggestion) && !isNearlySame(name, suggestion)
    ? null
    : suggestion
}

/** Returns the command, or the commands of a family. */
function choiceOf(name: string): string {
  if (commandNames.includes(name)) return name
  const names = commandNames.filter((known) => known.startsWith(`${name}:`))
  return [names.slice(0, -1).join(', '), names.at(-1)].filter((part) => part !== '').join(' or ')
}
