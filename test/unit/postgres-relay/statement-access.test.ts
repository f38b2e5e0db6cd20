import { loadModule, parseSync } from 'libpg-query'
import { afterEach, beforeAll, expect, it, vi } from 'vitest'
import { StatementClassifier } from '../../../src/engines/postgres/statements/classifier.ts'
import { readKinds } from '../../../src/engines/postgres/statements/statement-kinds.ts'
import { CODE_QUERY } from '../../../src/engines/postgres/statements/stored-code.ts'
import { StatementAccess } from '../../../src/postgres-relay/statement-access.ts'

const CALL = ['SELECT price(1)']

beforeAll(loadModule)
afterEach(() => void vi.restoreAllMocks())

function open() {
  const server = {
    version: 'a',
    isVolatile: false,
    tellsCode: true,
    checks: 0,
  }
  const classifier = new StatementClassifier(
    async (sql) => {
      server.checks++
      if (!server.tellsCode) return null
      const objects = server.isVolatile ? [['volatile', 'price', null]] : []
      const all = Buffer.from(JSON.stringify([server.version, objects])).toString('hex')
      return sql === CODE_QUERY ? all : server.version
    },
    { kinds: async (sql: string) => readKinds(parseSync(sql)) } as never,
  )
  const owner = { epoch: 0 }
  const access = new StatementAccess(
    () => classifier,
    () => owner,
    { nowMs: () => 0 },
  )
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  const judged = vi.spyOn(classifier, 'kindsOf')
  /** Reads ten times a second, and returns the kind of the last read. */
  const readFor = async (seconds: number, texts = CALL) => {
    for (let read = 0; read < 10 * seconds; read++) {
      now.mockReturnValue(performance.now() + 100)
      await access.find(texts)
      await new Promise(setImmediate)
    }
    return access.valid(texts)?.[0]
  }
  return { server, owner, access, now, judged, readFor }
}

it('judges a statement no more while nothing changes, and checks the code once for all', async () => {
  const { server, judged, readFor } = open()
  const texts = [...CALL, 'SELECT * FROM a', 'SELECT * FROM b']
  await readFor(1, texts)
  judged.mockClear()
  server.checks = 0
  expect(await readFor(60, texts)).toMatchObject({ effect: 'read' })
  expect([judged.mock.calls, server.checks]).toEqual([[], 30])
})

it('judges it again when its function is replaced', async () => {
  const { server, readFor } = open()
  expect(await readFor(1)).toMatchObject({ effect: 'read' })
  Object.assign(server, { version: 'b', isVolatile: true })
  expect(await readFor(2)).toMatchObject({ effect: 'write' })
})

it('judges it again in a new route epoch', async () => {
  const { owner, access, readFor } = open()
  await readFor(1)
  owner.epoch++
  expect(access.valid(CALL)).toBeNull()
})

it('makes the first read after a pause wait for the check', async () => {
  const { server, access, now, readFor } = open()
  await readFor(1)
  Object.assign(server, { version: 'b', isVolatile: true })
  now.mockReturnValue(60_000)
  expect(await access.find(CALL)).toMatchObject([{ effect: 'write' }])
})

it('corrects a guess that it made while the server did not list its functions', async () => {
  const { server, readFor } = open()
  server.tellsCode = false
  expect(await readFor(5)).toMatchObject({ effect: 'write' })
  server.tellsCode = true
  expect(await readFor(2)).toMatchObject({ effect: 'read' })
})

it('ties a read to its transaction only while the code cannot be checked', async () => {
  const { server, readFor } = open()
  await readFor(1)
  server.tellsCode = false
  expect((await readFor(2))?.tie).toBe('state')
  server.tellsCode = true
  expect(await readFor(2)).not.toHaveProperty('tie')
})

it('asks the server nothing for a statement without names', async () => {
  const { server, readFor } = open()
  expect(await readFor(10, ['SELECT 1'])).toMatchObject({ effect: 'read' })
  expect(server.checks).toBe(0)
})
