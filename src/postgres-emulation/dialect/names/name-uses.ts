/** Finds the names of objects in a statement that PostgreSQL's parser has read. */
import type { StoredName } from '../../../sql/stored-names.ts'
import { SEQUENCE_FUNCTIONS } from '../spellings.ts'
import { nameParts, type StatementText } from '../syntax/statement-text.ts'
import {
  constantText,
  type Fields,
  lastName,
  listOf,
  locationOf,
  namesOf,
  unwrap,
  walk,
} from '../syntax/syntax-tree.ts'
import { isBuiltIn } from '../typed/type-names.ts'

export interface NameUse {
  /** `table` stands for any relation. */
  readonly kind: StoredName['kind']
  /** `optional` is a change with IF EXISTS. */
  readonly role: 'read' | 'change' | 'optional' | 'create'
  /** Folded as PostgreSQL does. Empty for a parameter, and for a computed name. */
  readonly parts: readonly string[]
  /** The first token of the name, or the string that holds it. */
  readonly at: number
  /** The index of the parameter that holds the name. */
  readonly parameter?: number
  /** The name is part of a foreign key, which may refer to the table that is being created. */
  readonly isReference?: boolean
  /** The statement destroys the object, so the name must have its very case. */
  readonly isExact?: boolean
}

export const KINDS: Readonly<Record<string, NameUse['kind']>> = {
  table: 'table',
  column: 'table',
  trigger: 'table',
  view: 'view',
  index: 'index',
  sequence: 'sequence',
  type: 'type',
  schema: 'schema',
}

/** The fields that name a new object, each after the kind of its node. */
const CREATED: Readonly<Record<string, NameUse['kind']>> = {
  'CreateStmt relation': 'table',
  'into rel': 'table',
  'intoClause rel': 'table',
  'ViewStmt view': 'view',
  'CreateSeqStmt sequence': 'sequence',
  'CompositeTypeStmt typevar': 'type',
}

export function nameUsesOf(statement: unknown, text: StatementText): NameUse[] {
  const uses = unplacedUses(...unwrap(statement), text)
  const add = (
    kind: NameUse['kind'],
    role: NameUse['role'],
    relation: Fields,
    isReference = false,
  ): void => {
    const parts = [relation['catalogname'], relation['schemaname'], relation['relname']]
    const at = text.at(locationOf(relation))
    // The engine explains why it refuses temporary objects.
    if (at >= 0 && relation['relpersistence'] !== 't')
      uses.push({
        kind,
        role,
        parts: parts.filter((part) => typeof part === 'string'),
        at,
        isReference,
      })
  }
  const visit = (tree: unknown, queries: readonly unknown[]): void =>
    walk(tree, (node, fields) => {
      if (
        /^(?:A_Const|ColumnRef|lockedRels|ConstraintsSetStmt|schemaElts|DropStmt|CommentStmt)$/.test(
          node,
        )
      )
        return false
      if ('withClause' in fields) {
        const { withClause, ...rest } = fields
        const { ctes, recursive } = withClause as Fields
        const own = listOf(ctes).map((each) => unwrap(each)[1]['ctename'])
        listOf(ctes).forEach((each, at) =>
          visit(each, [...queries, ...(recursive === true ? own : own.slice(0, at))]),
        )
        visit({ [node]: rest }, [...queries, ...own])
        return false
      }
      if (node === 'RangeVar' && ('schemaname' in fields || !queries.includes(fields['relname'])))
        add('table', 'read', fields)
      else if (node === 'pktable') add('table', 'read', fields, true)
      else uses.push(...expressionUses(node, fields, text))
      for (const field of ['relation', 'rel', 'view', 'sequence', 'typevar']) {
        const relation = fields[field] as Fields | undefined
        if (relation?.['relname'] === undefined) continue
        const created = CREATED[`${node} ${field}`]
        add(created ?? kindOf(fields) ?? 'table', created ? 'create' : roleOf(fields), relation)
      }
      return true
    })
  visit(statement, [])
  const destroys = /^(?:Drop|Truncate)Stmt$/.test(unwrap(statement)[0])
  return destroys ? uses.map((use) => ({ ...use, isExact: true })) : uses
}

function kindOf({ removeType, renameType, objtype }: Fields): NameUse['kind'] | undefined {
  return KINDS[
    String(removeType ?? renameType ?? objtype)
      .replace('OBJECT_', '')
      .toLowerCase()
  ]
}

function roleOf(statement: Fields): NameUse['role'] {
  return statement['missing_ok'] === true ? 'optional' : 'change'
}

/** Finds a type, the owner of a sequence, or the name that a function takes. */
function expressionUses(node: string, fields: Fields, text: StatementText): NameUse[] {
  if (node === 'typeName' && 'names' in fields) {
    const [parts, at] = [namesOf(fields['names']), text.at(locationOf(fields))]
    return isBuiltIn(parts) ? [] : [{ kind: 'type', role: 'read', parts, at }]
  }
  if (node === 'DefElem' && fields['defname'] === 'owned_by') {
    const parts = namesOf(unwrap(fields['arg'])[1]['items']).slice(0, -1)
    const at = text.at(locationOf(fields)) + 2
    return parts.length === 0 ? [] : [{ kind: 'table', role: 'change', parts, at }]
  }
  if (node !== 'FuncCall') return []
  const name = lastName(fields['funcname'])
  const isOfTable = name === 'pg_get_serial_sequence'
  if (!isOfTable && !SEQUENCE_FUNCTIONS.has(name)) return []
  let [value] = listOf(fields['args'])
  while (unwrap(value)[0] === 'TypeCast') value = unwrap(value)[1]['arg']
  const [valueKind, argument] = unwrap(value)
  if (lastName(argument['funcname']) === 'pg_get_serial_sequence') return []
  return [
    {
      kind: isOfTable ? 'table' : 'sequence',
      role: isOfTable || name === 'currval' ? 'read' : 'change',
      parts: nameParts(constantText(value) ?? ''),
      at: text.at(locationOf(argument)),
      ...(valueKind === 'ParamRef' ? { parameter: Number(argument['number']) - 1 } : {}),
    },
  ]
}

/** Finds the names for which the tree has no position. They follow the statement's keywords. */
function unplacedUses(node: string, fields: Fields, text: StatementText): NameUse[] {
  if (node === 'CreateSchemaStmt' && typeof fields['schemaname'] === 'string') {
    const at = fields['if_not_exists'] === true ? 5 : 2
    return [{ kind: 'schema', role: 'create', parts: [fields['schemaname']], at }]
  }
  if (node === 'CreateEnumStmt' || node === 'AlterEnumStmt') {
    const role = node === 'CreateEnumStmt' ? 'create' : 'change'
    return [{ kind: 'type', role, parts: namesOf(fields['typeName']), at: 2 }]
  }
  const [kind, role, { object, objects = object && [object] }] = [
    kindOf(fields),
    roleOf(fields),
    fields,
  ]
  if (kind === undefined) return []
  let next = node === 'CommentStmt' || fields['concurrent'] === true ? 3 : 2
  const word = text.text(next - 1)
  if (role === 'optional') next += 2
  if (word === 'trigger') next += 2
  return listOf(objects).map((each) => {
    const { items, names } = unwrap(each)[1]
    const [parts, at] = [namesOf(items ?? names ?? [each]), next]
    next += 2 * parts.length
    return { kind, role, parts: /^(?:column|trigger)$/.test(word) ? parts.slice(0, -1) : parts, at }
  })
}
