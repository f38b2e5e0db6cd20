/** Reads the statements of a sqllogictest file. Its expected results are not used. */

export interface SqlRecord {
  readonly line: number
  /** The name of the connection that runs it. */
  readonly connection: string
  readonly sql: string
}

/** Later rounds of a loop add rows, but no new kind of statement. */
const ROUNDS_MAX = 2
const SORT_MODES = /^(?:no|row|value)?sort$/
/** Stands for a group of types in `foreach`, such as `<numeric>`. */
const TYPES = ['INTEGER', 'HUGEINT']

export function readRecords(text: string): SqlRecord[] {
  const lines = text.split(/\r?\n/)
  let at = 0
  let isSkipped = false

  function readSql(): string {
    const from = at
    while (at < lines.length && lines[at] !== '' && lines[at] !== '----') at++
    const sql = lines.slice(from, at).join('\n')
    while (at < lines.length && lines[at] !== '') at++
    return sql
  }

  function readBlock(): SqlRecord[] {
    const records: SqlRecord[] = []
    while (at < lines.length) {
      const [word = '', ...rest] = (lines[at++] as string).trim().split(/\s+/)
      if (word === 'endloop') break
      if (word === 'mode' && /skip$/.test(rest[0] ?? '')) isSkipped = rest[0] === 'skip'
      else if (/(?:loop|foreach)$/.test(word) && !word.startsWith('#'))
        records.push(...repeated(word, rest, readBlock()))
      else if (word === 'statement' || word === 'query') {
        const name = rest[1] ?? ''
        const connection = SORT_MODES.test(name) ? '' : name
        const record = { line: at, connection, sql: readSql() }
        if (!isSkipped) records.push(record)
      }
    }
    return records
  }

  return readBlock()
}

function repeated(word: string, [names = '', ...values]: string[], body: SqlRecord[]): SqlRecord[] {
  const [from = 0, to = 0] = values.map(Number)
  const rounds = word.endsWith('loop')
    ? Array.from({ length: Math.min(to - from, ROUNDS_MAX) }, (_, index) => String(from + index))
    : values.flatMap((value) => (/^<\w+>$/.test(value) ? TYPES : [value])).slice(0, ROUNDS_MAX)
  return rounds.flatMap((round) => {
    const parts = names.includes(',') ? round.split(',') : [round]
    const fill = (sql: string, name: string, index: number): string =>
      sql.replaceAll(new RegExp(`\\$?\\{${name}\\}`, 'g'), () => parts[index] ?? '')
    return body.map((record) => ({ ...record, sql: names.split(',').reduce(fill, record.sql) }))
  })
}
