/** Reads the setting `search_path`. */
import { isTemporarySchema } from '../../../sql/hidden-schemas.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { fold } from '../../../sql/names.ts'
import type { CatalogSession } from '../../catalog/types.ts'
import { unsupported } from '../schema/draft.ts'
import { textOf } from '../schema/sequence-draws.ts'
import type { Parsed } from '../syntax/parse.ts'
import { findAll, lastName, listOf } from '../syntax/syntax-tree.ts'

/**
 * Returns the schemas of a session's path, also those that do not exist. Its temporary tables come
 * first, unless the path names `pg_temp`.
 */
export function searchPathOf(session: CatalogSession): string[] {
  const items = (session.setting?.('search_path') ?? 'public').matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)
  const path = Array.from(items, ([bare, quoted]) => quoted?.replaceAll('""', '"') ?? fold(bare))
    .filter((name) => name !== '')
    .map((name) => (name === '$user' ? session.user : name))
    .filter((name) => !isTemporarySchema(name))
  const own = session.temporarySchema?.()
  return own === undefined ? path : path.toSpliced(Math.max(path.indexOf('pg_temp'), 0), 0, own)
}

/** Refuses to set the path within a query, where that would have no effect. @throws SessionError */
export function checkPathCalls({ sql, tree }: Parsed, values: readonly QueryValue[]): void {
  if (!/set_config/i.test(sql)) return
  const mayNamePath = [sql, ...values].some(
    (one) => typeof one === 'string' && /search_path/i.test(one),
  )
  const isPath = (name?: string | null): boolean =>
    name ? fold(name) === 'search_path' : mayNamePath
  for (const { funcname, args } of findAll(tree, 'FuncCall'))
    if (lastName(funcname) === 'set_config' && isPath(textOf(listOf(args)[0], values)))
      throw unsupported('setting search_path within a computation', 'Use SET search_path.')
}
