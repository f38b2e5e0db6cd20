import { expect, it } from 'vitest'
import { CodeCatalog } from '../../../../src/engines/postgres/statements/code-catalog.ts'
import type { StatementKind } from '../../../../src/engines/postgres/statements/statement-kinds.ts'

it.each([true, false])('without a server, a view is harmless unless mustKnow: %s', async (must) => {
  const catalog = new CodeCatalog(
    () => Promise.resolve(null),
    () => must,
  )
  const read = { functions: [], tables: ['v'], harmless: { names: ['v'] } }
  const { harmless } = await catalog.place(read as unknown as StatementKind)
  expect(harmless).toEqual(must ? undefined : read.harmless)
})
