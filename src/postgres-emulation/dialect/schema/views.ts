/**
 * Keeps views from changing their meaning. DuckDB stores a view as text and looks its names up at
 * each use, so a change of a table that would give those names another meaning is refused.
 */
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { StatementText } from '../syntax/statement-text.ts'
import type { Fields } from '../syntax/syntax-tree.ts'
import { fold } from '../../../sql/names.ts'
import { type Draft, unsupported } from './draft.ts'
import { nameAt, usesIn } from './source.ts'
import { isSameName, isSameTable, qualified, type TableName } from '../../../sql/schema/table.ts'
import { nameOf } from './tables.ts'

/** One SELECT, or a part of it in parentheses. */
interface Level {
  isInFrom: boolean
  /** Has `isOpen` if the SELECT takes whichever columns its tables have, as `*` does. */
  select: { isOpen: boolean }
  /** The queries of WITH that hide a table of the same name here. */
  queries: readonly string[]
}

/** A table or a view in the FROM clause of a view. */
interface Source {
  readonly name: TableName
  readonly alias: string
  readonly select: Level['select']
}

interface View extends TableName {
  readonly text: StatementText
  readonly sources: readonly Source[]
}

const AFTER_FROM = /^(?:where|group|having|window|qualify|order|limit|union|except|intersect)$/
const RECREATE = 'Drop the view first, and create it again afterwards.'

/** Returns the views whose text has the name anywhere. */
function viewsWith(draft: Draft, wanted: string): View[] {
  const written = fold(wanted.replaceAll('"', '""'))
  const views = draft.objects.views.filter(({ sql }) => fold(String(sql)).includes(written))
  return views.map((object) => {
    const name = nameOf(object, 'view_name')
    const text = new StatementText(String(object['sql']))
    return { ...name, text, sources: sourcesOf(draft, name.schema, text) }
  })
}

/** Reads the text as DuckDB prints it: with AS before each alias, and FROM in no function. */
function sourcesOf(draft: Draft, schema: string, text: StatementText): Source[] {
  const sources: Source[] = []
  const outer: Level[] = []
  let level: Level = { isInFrom: false, select: { isOpen: false }, queries: [] }
  const wordAt = (at: number): string => (text.tokens[at]?.kind === 'name' ? '' : text.text(at))
  text.tokens.forEach((_, at) => {
    const [before, word] = [wordAt(at - 1), wordAt(at)]
    const isSource = level.isInFrom && /^(?:from|join|,|\()$/.test(before)
    const isStar =
      word === '*' && /^(?:select|distinct|[,.)])$/.test(before) && !isOperand(text, at + 1)
    if (word === '(' || word === '[') {
      outer.push({ ...level, queries: [...level.queries, ...queryNamedBefore(text, at)] })
      level = { ...level, isInFrom: isSource }
    } else if (word === ')' || word === ']') level = outer.pop() ?? level
    else if (word === 'select' || word === 'with')
      level = { ...level, isInFrom: false, select: { isOpen: false } }
    else if (word === 'from') level.isInFrom ||= before !== 'distinct'
    else if (AFTER_FROM.test(word)) level.isInFrom = false
    else if (isStar || word === 'natural') level.select.isOpen = true
    else if (isSource) {
      let last = at
      while (wordAt(last + 1) === '.') last += 2
      if (wordAt(last + 1) === '(') return
      const name = nameAt(text, last)
      if (last === at && level.queries.some((query) => isSameName(query, name))) return
      const wasTaken = draft.vacated.some((each) => isSameTable(each, { schema, name }))
      const implied = wasTaken || draft.isTaken({ schema, name }) ? schema : 'main'
      sources.push({
        name: { schema: last > at ? nameAt(text, last - 2) : implied, name },
        alias: wordAt(last + 1) === 'as' ? nameAt(text, last + 2) : name,
        select: level.select,
      })
    }
  })
  return sources
}

/** Returns the name of the query of WITH that begins with this parenthesis, if one does. */
function queryNamedBefore(text: StatementText, open: number): string[] {
  let at = open - 1
  while (/^(?:not|materialized)$/.test(text.text(at))) at--
  if (text.text(at) !== 'as') return []
  const name = text.text(at - 1) === ')' ? text.matching(at - 1) - 1 : at - 1
  return /^(?:with|recursive|,)$/.test(text.text(name - 1)) ? [nameAt(text, name)] : []
}

/** Whether the token after a `*` makes it a multiplication. */
function isOperand(text: StatementText, at: number): boolean {
  return !/^(?:from|exclude|replace|rename|,)$/.test(text.text(at))
}

function usersOf(draft: Draft, relation: TableName): View[] {
  return viewsWith(draft, relation.name).filter(({ sources }) =>
    sources.some(({ name }) => isSameTable(name, relation)),
  )
}

/** Whether the name may stand for a column of the table in the view. */
function mayUse({ text, sources }: View, table: TableName, column: string): boolean {
  const own = sources.filter(({ name }) => isSameTable(name, table))
  const isOwn = (at: number): boolean =>
    text.text(at - 1) !== '.' || own.some(({ alias }) => isSameName(alias, nameAt(text, at - 2)))
  return own.some(({ select }) => select.isOpen) || usesIn(text, column).some(isOwn)
}

/**
 * Checks that no view depends on a name that a column gets or loses.
 * @throws SessionError
 */
export function checkColumnName(draft: Draft, table: TableName, column: string): void {
  const view = usersOf(draft, table).find((each) => mayUse(each, table, column))
  if (view !== undefined)
    throw unsupported(`this change of column "${column}" under view "${view.name}"`, RECREATE)
}

/** Checks that no view of the table holds a label that is renamed. @throws SessionError */
export function checkLabel(draft: Draft, table: TableName, constant: string): void {
  const holds = ({ text }: View): boolean =>
    text.tokens.some((_, at) => text.written(at) === constant)
  const users = usersOf(draft, table)
  for (const view of users) {
    if (holds(view)) throw unsupported(`renaming ${constant} under view "${view.name}"`, RECREATE)
    users.push(
      ...usersOf(draft, view).filter((next) => !users.some((each) => isSameTable(each, next))),
    )
  }
}

/** Warns of a view that uses a table or a view that gets another name. */
export function checkRename(draft: Draft, relation: TableName): void {
  const [view] = usersOf(draft, relation)
  if (view === undefined) return
  draft.vacated.push({ schema: relation.schema, name: relation.name })
  draft.warnings.push(`view "${view.name}" does not follow: it still reads "${relation.name}"`)
}

/**
 * Checks before the commit that a rename leaves no view broken. Tools like dbt put a new table in
 * the place of the renamed one.
 * @throws SessionError
 */
export function checkVacated(draft: Draft, vacated: TableName): void {
  if (draft.isTaken(vacated)) return
  draft.vacated.push(vacated)
  const [view] = usersOf(draft, vacated)
  if (view !== undefined)
    throw unsupported(`renaming "${vacated.name}" under view "${view.name}"`, RECREATE)
}

/**
 * Drops the views that use dropped tables or views, if the statement says CASCADE.
 * @throws SessionError otherwise
 */
export function dropViewsOn(draft: Draft, dropped: readonly TableName[], statement: Fields): void {
  const isCascade = statement['behavior'] === 'DROP_CASCADE'
  const gone = [...dropped]
  for (const relation of gone)
    for (const view of usersOf(draft, relation)) {
      if (gone.some((each) => isSameTable(each, view))) continue
      if (!isCascade)
        throw new SessionError(
          '2BP01',
          `cannot drop ${relation.name} because other objects depend on it`,
          {
            detail: `view ${view.name} depends on ${relation.name}`,
            hint: 'Add CASCADE to drop the dependent objects too.',
          },
        )
      gone.push(view)
      draft.between.push(`DROP VIEW IF EXISTS ${qualified(view)}`)
    }
}
