/** Finds completions for a command line, using the definitions of the commands. */
import type { Command, Option } from 'commander'

/** Values that only a running node or the shell knows. */
export type ValueKind =
  | 'databases'
  | 'tables'
  | 'members'
  | 'peerIds'
  | 'zones'
  | 'fingerprints'
  | 'settings'
  | 'files'
  | 'folders'
  | 'none'

export interface Offer {
  readonly value: string
  readonly meaning: string
}

export interface Offers {
  readonly offers: readonly Offer[]
  /** The kind of values still to look up, and the prefix to put before each. */
  readonly values: { readonly kind: ValueKind; readonly prefix: string }
}

const nothing: Offers = { offers: [], values: { kind: 'none', prefix: '' } }
const allCommands: Offer = { value: '--all', meaning: 'list all commands' }

/** Choices that commander does not know. */
const choicesOfFlags: Readonly<Record<string, readonly string[]>> = {
  '--state': ['joining', 'alive', 'suspect', 'failed', 'left'],
  '--route': [
    'local-only',
    'prefer-remote',
    'zone=',
    'label=',
    'max-staleness=',
    'consistency=',
    'strategy=',
    'within=',
    'cheapest',
  ],
}
const kindsOfFlags: Readonly<Record<string, ValueKind>> = {
  '--data-dir': 'folders',
  '--config': 'files',
  '--file': 'files',
  '--chart': 'files',
  '--database': 'databases',
  '--zone': 'zones',
  '--allow-peer': 'peerIds',
  '--deny-peer': 'peerIds',
}
const kindsOfArguments: Readonly<Record<string, ValueKind>> = {
  database: 'databases',
  table: 'tables',
  member: 'members',
  a: 'members',
  b: 'members',
  peerId: 'peerIds',
  fingerprint: 'fingerprints',
  setting: 'settings',
  path: 'files',
  file: 'files',
}

export interface OffersInput {
  /** The `rdb` program. The command that `words` names must already be configured. */
  readonly program: Command
  /** The words after `rdb`. The last one is under the cursor and may be empty. */
  readonly words: readonly string[]
  /** Returns the choices of an option of `rdb start`, or null. */
  readonly nodeChoices: (flag: string) => readonly string[] | null
}

export function offersFor({ program, words, nodeChoices }: OffersInput): Offers {
  const current = words.at(-1) ?? ''
  const given = words.slice(0, -1)
  const help = program.createHelp()
  const commands = [
    ...help
      .visibleCommands(program)
      .filter((command) => program.commands.includes(command))
      .map((command): Offer => ({ value: command.name(), meaning: command.summary() })),
    { value: 'help', meaning: 'show the help of a command' },
  ]
  const at = given.findIndex((word) => !word.startsWith('-'))
  if (at < 0)
    return offersStartingWith(
      current.startsWith('-') ? help.visibleOptions(program).flatMap(optionOffers) : commands,
      current,
    )
  const name = given[at]
  if (name === 'help') {
    const offers = current.startsWith('-') ? [allCommands] : commands
    return given.length === at + 1 ? offersStartingWith(offers, current) : nothing
  }
  const command = program.commands.find((known) => known.name() === name)
  return command === undefined
    ? nothing
    : commandOffers(command, { given: given.slice(at + 1), current, nodeChoices })
}

interface CommandWords extends Pick<OffersInput, 'nodeChoices'> {
  /** The complete words after the name of the command. */
  readonly given: readonly string[]
  readonly current: string
}

function commandOffers(command: Command, { given, current, nodeChoices }: CommandWords): Offers {
  const options = command.createHelp().visibleOptions(command)
  const optionOf = (word: string): Option | undefined =>
    options.find(({ short, long }) => word === short || word === long)
  const [, flag, typed] = /^(--[^=]+)=(.*)$/s.exec(current) ?? []
  if (flag !== undefined && typed !== undefined) {
    const option = optionOf(flag)
    return option === undefined ? nothing : valueOffers(option, typed, nodeChoices, `${flag}=`)
  }
  let argumentCount = 0
  for (let index = 0; index < given.length; index++) {
    const word = given[index] ?? ''
    // The words after `--` may belong to another program.
    if (word === '--') return nothing
    const option = optionOf(word)
    if (option === undefined) {
      if (!word.startsWith('-')) argumentCount++
    } else if (option.required || option.optional) {
      if (index === given.length - 1) return valueOffers(option, current, nodeChoices)
      index++
    }
  }
  if (current.startsWith('-')) {
    // Only options with a parser can be repeated.
    const left = options.filter(
      ({ parseArg, long, short }) =>
        parseArg !== undefined || !given.some((word) => word === long || word === short),
    )
    return offersStartingWith(left.flatMap(optionOffers), current)
  }
  const list = command.registeredArguments
  const hasDatabaseFlag = given.some((word) => /^--database(?:=|$)/.test(word))
  if (hasDatabaseFlag && list[0]?.name() === 'database') argumentCount++
  const last = list.at(-1)
  const argument = list[argumentCount] ?? (last?.variadic === true ? last : undefined)
  if (argument === undefined) return offersStartingWith(options.flatMap(optionOffers), current)
  if (argument.argChoices !== undefined) {
    const meaning = argument.description
    return offersStartingWith(
      argument.argChoices.map((value) => ({ value, meaning })),
      current,
    )
  }
  const isNewName = argument.name() === 'database' && command.name() === 'db:register'
  const kind = isNewName ? 'none' : (kindsOfArguments[argument.name()] ?? 'none')
  return { offers: [], values: { kind, prefix: '' } }
}

function valueOffers(
  { long, argChoices, flags }: Option,
  current: string,
  nodeChoices: OffersInput['nodeChoices'],
  prefix = '',
): Offers {
  const flag = long ?? ''
  const choices = argChoices ?? choicesOfFlags[flag] ?? nodeChoices(flag)
  if (choices !== null) {
    const offers = choices
      .filter((value) => value.startsWith(current))
      .map((value) => ({ value: `${prefix}${value}`, meaning: '' }))
    return { offers, values: { kind: 'none', prefix } }
  }
  const kind = kindsOfFlags[flag] ?? (/<(?:path|file)/.test(flags) ? 'files' : 'none')
  return { offers: [], values: { kind, prefix } }
}

function optionOffers({ long, short, description }: Option): Offer[] {
  const value = long ?? short
  return value === undefined ? [] : [{ value, meaning: description }]
}

function offersStartingWith(offers: readonly Offer[], current: string): Offers {
  return { ...nothing, offers: offers.filter(({ value }) => value.startsWith(current)) }
}
