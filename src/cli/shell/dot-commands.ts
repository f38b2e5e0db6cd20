/** Commands of the shell itself, which start with a dot. shell.ts runs them. */
interface DotCommand {
  readonly name: string
  readonly argument: string
  readonly meaning: string
}

export const dotCommands: readonly DotCommand[] = [
  { name: '.nodes', argument: '', meaning: 'show the nodes that serve the database' },
  { name: '.databases', argument: '', meaning: 'list the databases of the mesh' },
  { name: '.use', argument: '<database>', meaning: 'switch to another database' },
  {
    name: '.tables',
    argument: '[table]',
    meaning: 'list the tables, or the columns of one with their types',
  },
  {
    name: '.explain',
    argument: '<sql>',
    meaning: 'show where a query would run and why, without running it',
  },
  {
    name: '.timing',
    argument: 'on|off',
    meaning: 'report where each statement ran and how long it took',
  },
  { name: '.rows', argument: '<n>|all', meaning: 'limit the rows shown of each result' },
  { name: '.clear', argument: '', meaning: 'clear the screen, like Ctrl-L' },
  { name: '.help', argument: '', meaning: 'show this list' },
  { name: '.quit', argument: '', meaning: 'quit, like Ctrl-D; rolls back an open transaction' },
]

/** Commands that people know from psql, MySQL and other shells. */
const aliases: Readonly<Record<string, string>> = {
  exit: '.quit',
  quit: '.quit',
  help: '.help',
  clear: '.clear',
  cls: '.clear',
  '\\q': '.quit',
  '\\?': '.help',
  '\\h': '.help',
  '\\l': '.databases',
  '\\c': '.use',
  '\\connect': '.use',
  '\\d': '.tables',
  '\\dt': '.tables',
}

/**
 * Returns the dot command that a line stands for, with its argument, or null if the line is SQL.
 * Only a line that begins with a backslash is a command inside a statement, where it is never SQL.
 */
export function dotCommand(
  line: string,
  { isInStatement }: { isInStatement: boolean },
): string | null {
  const text = line.replace(/(?<![\s;])[\s;]+$/, '').trimStart()
  if (isInStatement && !text.startsWith('\\')) return null
  if (text.startsWith('.')) return text
  const [, word = '', argument = ''] = /^(\S+)\s*([^]*)/.exec(text) ?? []
  if (/^use [\w-]+$/i.test(text)) return `.use ${argument}`
  if (!word.startsWith('\\')) return argument === '' ? (aliases[word.toLowerCase()] ?? null) : null
  // psql's `+` asks for more details.
  return `${aliases[word.replace(/\+$/, '')] ?? word} ${argument}`.trimEnd()
}

export function helpText(): string {
  const lines = dotCommands.map(
    ({ name, argument, meaning }) => [`${name} ${argument}`, meaning] as const,
  )
  const width = Math.max(...lines.map(([usage]) => usage.length))
  return `${lines.map(([usage, meaning]) => `${usage.padEnd(width)}  ${meaning}`).join('\n')}
exit, quit, help, clear, \\q, \\l, \\c, \\dt and \\d <table> work, too. Everything else is SQL, which may span lines and ends with a semicolon. BEGIN, COMMIT and ROLLBACK control transactions.
Tab completes, up recalls earlier lines, Ctrl-C cancels the statement or clears the line. Lines that start with a space are not saved.
`
}
