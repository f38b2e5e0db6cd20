/** docs/COMMANDS.md: the help of every command, as the built `rdb` prints it. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { code, notice, table } from './markdown.ts'

const rdb = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))

interface Group {
  readonly title: string
  readonly commands: ReadonlyArray<{ readonly name: string; readonly summary: string }>
}

export async function commandsPage(): Promise<string> {
  const groups = groupsIn(await outputOf(['help', '--all']))
  const sections: string[] = []
  for (const { title, commands } of groups) {
    sections.push(`## ${title}`)
    for (const { name } of commands)
      sections.push(`### rdb ${name}`, `\`\`\`text\n${await outputOf([name, '--help'])}\`\`\``)
  }
  return `${notice}
# Commands

Every command of \`rdb\`, with the text of its \`--help\`. [OPTIONS.md](OPTIONS.md) has all options of \`rdb start\`, and [ERRORS.md](ERRORS.md) the
exit codes.

${table(
  ['Group', 'Command', 'Purpose'],
  groups.flatMap(({ title, commands }) =>
    commands.map(({ name, summary }, index) => [
      index === 0 ? title : '',
      `[${code(name)}](#rdb-${name.replaceAll(':', '')})`,
      summary,
    ]),
  ),
)}

${sections.join('\n\n')}
`
}

/** Reads the list of commands in `rdb help --all`. */
function groupsIn(help: string): Group[] {
  const unwrapped = help.replaceAll(/\n {3,}/g, ' ')
  return [...unwrapped.matchAll(/^(\w[\w ]*):\n((?: {2}[a-z].*\n)+)/gm)].map(
    ([, title = '', rows = '']) => ({
      title,
      // The pattern leaves out `help [command]`, which has no help of its own.
      commands: [...rows.matchAll(/^ {2}(\S+) {2,}(.+)$/gm)].map(([, name = '', summary = '']) => ({
        name,
        summary,
      })),
    }),
  )
}

async function outputOf(args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [rdb, ...args], {
    env: {},
  })
  return stdout
}
