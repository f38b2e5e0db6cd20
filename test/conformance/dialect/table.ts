/** Collects the outcomes of functions, operators and casts, and writes them as docs/DIALECT.md. */
import type { Verdict } from './judge.ts'
import type { Subject } from './signatures.ts'

const HEAD = `# Functions, operators and casts on DuckDB

This page lists what the [PostgreSQL port](guides/frameworks.md) does with each function that both
PostgreSQL 15 and DuckDB have, and with the operators and casts of the types that it offers. Other
functions of PostgreSQL are refused. \`test/conformance/dialect/table.long.test.ts\` runs each signature with edge
values on both, runs each function with an alias and through a view, and writes this page.

- **Equal:** DuckDB's function of the same name gives PostgreSQL's answers.
- **Translated:** the port writes other SQL, which gives them.
- **Refused:** the statement fails with 0A000, and a hint.

The tables show the types of the arguments that are refused. With \\*, that holds only for some
values, such as infinities or certain patterns. All other signatures get PostgreSQL's answers.
\`json_each\` and its relatives are translated in \`FROM\` only.
`

const code = (text: string): string => `\`${text}\``

export class OutcomeTable {
  readonly #outcomes = new Map<Subject, Set<string>>()

  add(subject: Subject, { outcome }: Verdict): void {
    if (outcome !== 'invalid')
      this.#outcomes.set(subject, (this.#outcomes.get(subject) ?? new Set<string>()).add(outcome))
  }

  has(name: string): boolean {
    return [...this.#outcomes.keys()].some((subject) => subject.name === name)
  }

  /** @param uncompared the functions whose answers cannot be compared */
  page(uncompared: readonly string[]): string {
    const topics = Map.groupBy(this.#outcomes.keys(), ({ topic }) => topic)
    const sections = [...topics].map(([topic, subjects]) => this.#section(topic, subjects))
    const last = `## Not compared\n\nThese answer about the server, the session, the time or chance: ${uncompared.map(code).join(', ')}.\n`
    return [HEAD, ...sections, last].join('\n')
  }

  #section(topic: string, subjects: readonly Subject[]): string {
    const [equal, translated, rows]: [string[], string[], string[]] = [[], [], []]
    for (const [name, own] of Map.groupBy(subjects, (subject) => subject.name)) {
      const cell = this.#cell(own, 'refused')
      if (cell !== '') rows.push(`| ${code(name.replaceAll('|', '\\|'))} | ${cell} |`)
      else (own.every(({ isSame }) => isSame) ? equal : translated).push(code(name))
    }
    return [
      `## ${topic.replace(/^./, (first) => first.toUpperCase())}s\n`,
      ...(equal.length === 0 ? [] : [`**Equal:** ${equal.join(', ')}.\n`]),
      `**Translated:** ${translated.join(', ')}.\n`,
      `| ${topic} | refused |\n| --- | --- |\n${rows.join('\n')}\n`,
    ].join('\n')
  }

  #cell(subjects: readonly Subject[], outcome: string): string {
    const texts = subjects.flatMap((subject) => {
      const found = this.#outcomes.get(subject) ?? new Set()
      return found.has(outcome) ? `(${subject.types.join(', ')})${found.size > 1 ? '\\*' : ''}` : []
    })
    return [...new Set(texts)]
      .join(' ')
      .replaceAll(/_(\w+)/g, '$1[]')
      .replaceAll('mood', 'enum')
  }
}
