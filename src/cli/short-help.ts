/** `rdb --help`: the everyday commands on one screen. `rdb help --all` lists every command. */
import { commandGroups } from './commands/list.ts'

const helpWords = ['help', '--help', '-h']

/** Recognises `rdb help --all`, `rdb --help --all`, and `rdb --help-all` as in `rdb start`. */
export function asksForAllCommands(args: readonly string[]): boolean {
  const words = args.filter((arg) => arg !== '--no-color')
  if (words.length === 1) return words[0] === '--help-all'
  return (
    words.length === 2 && words.includes('--all') && words.some((word) => helpWords.includes(word))
  )
}

export function shortHelp(description: string): string {
  const all = Object.values(commandGroups).flat()
  const everyday = all.filter(({ isEveryday }) => isEveryday === true)
  const width = Math.max(...everyday.map(({ name }) => name.length))
  return `Usage: rdb [options] [command]
${description}

${everyday.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`).join('\n')}

rdb help --all lists all ${all.length} commands. rdb <command> --help explains one.
`
}
