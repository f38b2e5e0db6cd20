/** Classifies PostgreSQL statements with the real parser, in the thread of the test. */
import { loadModule, parseSync } from 'libpg-query'
import { MeshError } from '../../src/base/errors.ts'
import type { CodeQuery } from '../../src/engines/postgres/statements/code-catalog.ts'
import type { StoredObject } from '../../src/engines/postgres/statements/code-map.ts'
import { CODE_QUERY } from '../../src/engines/postgres/statements/stored-code.ts'
import { readKinds } from '../../src/engines/postgres/statements/statement-kinds.ts'
import { StatementAccess } from '../../src/postgres-relay/statement-access.ts'

/** Answers like a server that has this stored code. */
export function codeQueryOf(objects: () => readonly StoredObject[]): CodeQuery {
  return (sql) => {
    const version = JSON.stringify(objects())
    const all = Buffer.from(JSON.stringify([version, objects()])).toString('hex')
    return Promise.resolve(sql === CODE_QUERY ? all : version)
  }
}

/** Every function counts as a read. */
export function parsedStatements(): StatementAccess {
  const kindsOf = async (sql: string) => {
    await loadModule()
    try {
      return sql === '' ? [] : readKinds(parseSync(sql))
    } catch (error) {
      throw new MeshError('ERR_SQL', String(error))
    }
  }
  const owner = { epoch: 0 }
  return new StatementAccess(
    () => ({ kindsOf, code: { epoch: 0, holds: () => true, map: null } }),
    () => owner,
    { nowMs: () => 0 },
  )
}
