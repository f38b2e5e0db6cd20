/** The generated tables of text-order.ts, and the true answers to questions about them. */
import { localColumns, MEASURES, SORTABLE, TWINS } from '../../test/support/text-columns.ts'

export interface Question {
  /** `#` stands for the table, whose columns are `id` and `v`. */
  readonly sql: string
  readonly truth: readonly unknown[]
  /** The table has a fault that could change this answer, even if it does not. */
  readonly mayWarn?: boolean
}

export interface Table {
  readonly rows: ReadonlyArray<readonly [id: number | string, v: string]>
  readonly questions: readonly Question[]
}

const quoted = (text = ''): string => `'${text.replaceAll("'", "''")}'`
const numbered = (values: readonly string[]): Table['rows'] => values.map((v, id) => [id, v])
const counting = (rest: string, count: number, mayWarn = false): Question => ({
  sql: `SELECT count(*) AS shown FROM ${rest}`,
  truth: [count],
  mayWarn,
})
const grouping = (count: number, mayWarn = false): Question[] => [
  { sql: 'SELECT count(DISTINCT v) AS shown FROM #', truth: [count], mayWarn },
  counting('(SELECT v FROM # GROUP BY v)', count, mayWarn),
]

/** @param mayWarn whether some of the columns have stray cells or several spellings */
function ordered(values: readonly string[], mayWarn: boolean): Table {
  const sql = 'SELECT id AS shown FROM # ORDER BY v, id'
  const questions = [
    { sql, truth: [...values.keys()] },
    counting('#', values.length),
    counting(
      `# WHERE v = ${quoted(values[1])}`,
      values.filter((v) => v === values[1]).length,
      mayWarn,
    ),
    ...grouping(new Set(values).size, mayWarn),
  ]
  return { rows: numbered(values), questions }
}

function twins([one = '', other = '']: readonly string[]): Table[] {
  const third = one.replace(/\d/, '2').replace('Sep', 'Oct')
  const join = '# a JOIN # b USING (v)'
  return [
    {
      rows: numbered([one, third]),
      questions: [counting(`# WHERE v = ${quoted(other)}`, 1), counting(join, 2), ...grouping(2)],
    },
    {
      rows: numbered([one, third, other]),
      questions: [
        counting(`# WHERE v IN (${quoted(one)})`, 2),
        counting(join, 5),
        counting('#', 3),
        ...grouping(2),
      ],
    },
  ]
}

function strays(values: readonly string[]): Table[] {
  const { length } = values
  const cells = ['#DIV/0!', '#VALUE!', '#WERT!', 'unknown', 'TBD'].map((cell) => ({
    rows: numbered(values.toSpliced(3, 0, cell)),
    questions: [
      { sql: 'SELECT count(v) AS shown FROM #', truth: [length] },
      counting('#', length + 1),
      ...grouping(length),
    ],
  }))
  const rows = numbered(values)
  const others: Array<Table['rows']> = [
    [['', 'kg'], ...rows],
    [['no.', '[mg/l]'], ...rows],
    [...rows, ['', ''], ['year', 'people'], [2019, values[0] ?? '']],
  ]
  return [...cells, ...others.map((all) => ({ rows: all, questions: [counting('#', length)] }))]
}

const amounts = (write: (at: number) => string): string[] =>
  Array.from({ length: 20 }, (_, at) => write(at + 1))

export const TABLES: readonly Table[] = [
  ...MEASURES.map((values) => ordered(values, true)),
  ...[...SORTABLE, ...['en', 'de', 'ru', 'ja'].flatMap(localColumns)].map((values) =>
    ordered(values, false),
  ),
  ...TWINS.flatMap(twins),
  ...[
    amounts((at) => String(at * 7)),
    amounts((at) => `${at}.25`),
    amounts((at) => `$${at}.50`),
    amounts((at) => `2019-09-${at + 9}`),
    amounts((at) => `Sep ${at}, 2019`),
  ].flatMap(strays),
]
