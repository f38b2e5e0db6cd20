/** Refuses names to which `search_path` gives another schema than `public`, where DuckDB looks. */
import type { EngineObjects } from '../../catalog/engine-objects.ts'
import { nameParts } from '../syntax/statement-text.ts'
import { type Fields, findAll, findNames, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { Draft, unsupported } from './draft.ts'
import { isSameName } from './tables.ts'

const CREATES = 'CreateStmt CreateTableAsStmt CreateSeqStmt ViewStmt intoClause'.split(' ')

/** Returns the schemas of the path; none if it begins with `public`. */
export function schemasOfPath(path: string): string[] {
  const schemas = nameParts(path).filter((name) => !/^(?:\$user|pg_catalog|pg_temp|'')$/.test(name))
  return schemas[0] === 'public' ? [] : schemas
}

/** @throws SessionError */
export function checkSearchPath(
  tree: unknown,
  path: readonly string[],
  objects: EngineObjects,
): void {
  const draft = new Draft(objects)
  const schemas = path
    .map((name) => draft.schemaOf(name))
    .filter((name) => objects.schemas.some((each) => isSameName(String(each['schema_name']), name)))
  const check = (name: string, schema: string | undefined): void => {
    if (schema === undefined || schema === 'main') return
    throw unsupported(`finding "${name}" through search_path`, `Write ${schema}.${name}.`)
  }
  for (const statement of findAll(tree, ...CREATES)) {
    const { relation, sequence, view, rel } = statement
    const created = (relation ?? sequence ?? view ?? rel) as Fields | undefined
    if (created !== undefined && !('schemaname' in created))
      check(String(created['relname']), schemas[0])
  }
  const dropped = findAll(tree, 'DropStmt')
    .flatMap(({ objects: list }) => listOf(list).map((each) => namesOf(unwrap(each)[1]['items'])))
    .filter((parts) => parts.length === 1)
  const used = findNames(tree).relations.filter(({ schema }) => schema === '')
  for (const name of [...dropped.flat(), ...used.map((relation) => relation.name)])
    check(
      name,
      schemas.find((schema) => draft.isTaken({ schema, name })),
    )
}
