/** Any statement that reads or changes rows, with its WITH. */
import { type Fields, listOf, namesOf, unwrap } from '../../syntax/syntax-tree.ts'
import { expectOnly, type Query, type Scope, unsupportedSyntax } from '../context.ts'
import { wide } from '../numerics.ts'
import { nameSql } from '../sql-text.ts'
import { settled, sqlOf, withColumns } from '../subqueries.ts'
import { castAs, engineTypeOf, type Field, NUMERIC } from '../types.ts'
import { changeOf } from './changes.ts'
import { renamed } from './from.ts'
import { selectOf, setOperationOf } from './select.ts'
import { checkUnseen, isNamed, namedTables } from './unseen-changes.ts'

/** So many queries of WITH are copied into a new scope in one step of `WorkLimits`. */
const COPIES_IN_STEP = 8
/** A query, or the search of a recursive one for a table, costs so many steps. */
const QUERY_STEPS = 10

const MATERIALIZED: Readonly<Record<string, string>> = {
  CTEMaterializeAlways: 'MATERIALIZED ',
  CTEMaterializeNever: 'NOT MATERIALIZED ',
}

/** @param isNested whether it is a query of WITH, whose rows have no order */
export function translateQuery(node: unknown, outer: Scope, isNested = false): Query {
  const [kind, fields] = unwrap(node)
  const clause = (fields['withClause'] ?? {}) as Fields
  const definitions = listOf(clause['ctes']).map((each) => unwrap(each)[1])
  outer.context.limits.spend(QUERY_STEPS)
  let scope = outer
  const written = definitions.map((definition, at) => {
    expectOnly(definition, 'ctename aliascolnames ctematerialized ctequery')
    const read = clause['recursive'] === true ? namedTables(definition) : []
    outer.context.limits.spend(QUERY_STEPS * read.length)
    const uses = ({ ctename }: Fields): boolean => read.some((each) => isNamed(each, ctename))
    outer.context.limits.search(definitions.length * (1 + read.length))
    if (definitions.slice(at + 1).some(uses)) throw unsupportedSyntax('a later query of WITH')
    const query = uses(definition)
      ? recursionOf(definition, scope)
      : queryOf(definition['ctequery'], scope)
    scope = withQuery(scope, definition, query)
    const names = namesOf(definition['aliascolnames']).map(nameSql).join(', ')
    const how = MATERIALIZED[String(definition['ctematerialized'])] ?? ''
    return `${nameSql(String(definition['ctename']))}${names && ` (${names})`} AS ${how}(${sqlOf(query)})`
  })
  const body =
    kind === 'SelectStmt' ? selectOf(fields, scope) : changeOf(kind, fields, scope, isNested)
  if (written.length === 0) return body
  checkUnseen(definitions, fields, scope)
  const start = `WITH ${clause['recursive'] === true ? 'RECURSIVE ' : ''}${written.join(', ')} `
  // An upsert may bring a WITH of its own.
  return { ...body, sqlWith: (columns) => start + body.sqlWith(columns).replace(/^WITH /, ', ') }
}

function queryOf(node: unknown, scope: Scope): Query {
  return settled(translateQuery(node, scope, true), scope)
}

function withQuery(scope: Scope, { ctename, aliascolnames }: Fields, { columns }: Query): Scope {
  scope.context.limits.spend(1 + scope.queries.size / COPIES_IN_STEP)
  const queries = new Map(scope.queries).set(String(ctename), renamed(columns, aliascolnames))
  return { ...scope, queries }
}

/** DuckDB casts the rows of each step to the types of the first, and so would round them. */
function recursionOf(definition: Fields, scope: Scope): Query {
  const [, fields] = unwrap(definition['ctequery'])
  expectOnly(fields, 'op all larg rarg limitOption')
  let first = withColumns(queryOf({ SelectStmt: fields['larg'] }, scope), (column) =>
    column.type.name === 'numeric' && column.type.digits !== undefined
      ? castAs(column.sql, wide(column.type.digits.scale))
      : column,
  )
  const stepped = (): Query => {
    const step = translateQuery({ SelectStmt: fields['rarg'] }, withQuery(scope, definition, first))
    return setOperationOf(fields, first, step, scope)
  }
  const grows = ({ type }: Field, at: number): boolean =>
    type.name.endsWith('numeric') &&
    engineTypeOf(type) !== engineTypeOf((first.columns[at] as Field).type)
  let query = stepped()
  // A sum needs the scale of its step. A product grows in each step, and so becomes a float.
  for (const hasGrown of [false, true]) {
    if (!query.columns.some(grows)) return query
    first = withColumns(first, (column, at) => {
      const wider = query.columns[at] as Field
      const isEndless = hasGrown && wider.type.name === 'numeric'
      return grows(wider, at) ? castAs(column.sql, isEndless ? NUMERIC : wider.type) : column
    })
    query = stepped()
  }
  if (query.columns.some(grows))
    scope.context.differs(
      'DuckDB rounds a numeric in each step of a recursive query',
      'Cast it to one numeric(precision, scale) in both parts.',
    )
  return query
}
