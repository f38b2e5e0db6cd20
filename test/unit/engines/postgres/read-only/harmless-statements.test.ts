import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { screen } from '../../../../../src/engines/postgres/read-only/harmless-statements.ts'

it('passes only the listed ones among all statement kinds of the parser', () => {
  const types = readFileSync('node_modules/@pgsql/types/types.d.ts', 'utf8')
  const kinds = [...types.matchAll(/^export interface (\w+Stmt) /gm)].map(([, kind = '']) => kind)
  const fields = { kind: 'TRANS_STMT_COMMIT', name: 'work_mem' }
  const passing = kinds.filter((kind) => screen({ [kind]: fields }) !== undefined)
  expect(kinds.length).toBeGreaterThan(100)
  expect(
    passing
      .map((kind) => kind.replace('Stmt', ''))
      .sort()
      .join(' '),
  ).toBe(
    'ClosePortal Copy Deallocate DeclareCursor Discard Execute Explain Fetch Prepare Select Transaction Unlisten VariableSet VariableShow',
  )
  for (const kind of kinds.filter((one) => !passing.includes(one)))
    expect(screen({ SelectStmt: { within: [{ [kind]: fields }] } }), kind).toBeUndefined()
})
