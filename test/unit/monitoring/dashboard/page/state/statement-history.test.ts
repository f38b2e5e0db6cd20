import { describe, expect, it } from 'vitest'
import {
  StatementHistory,
  STATEMENTS_MAX,
} from '../../../../../../src/monitoring/dashboard/page/state/statement-history.ts'
import { positionText } from '../../../../../../src/monitoring/dashboard/page/state/query-result.ts'

function storageOf(text: string | null = null) {
  const storage = {
    text,
    getItem: () => storage.text,
    setItem: (_key: string, value: string) => {
      storage.text = value
    },
    removeItem: () => {
      storage.text = null
    },
  }
  return storage
}

const statement = (sql: string) => ({ database: 'shop', sql })

describe('earlier statements', () => {
  it('are kept in the browser, the latest first, each once, and a bounded number', () => {
    const storage = storageOf()
    const history = new StatementHistory(storage)
    for (let id = 0; id < 60; id++) history.add(statement(`SELECT ${id}`))
    history.add(statement('SELECT 30'))
    history.add(statement('x'.repeat(20_000)))
    const { statements } = new StatementHistory(storage)
    expect(statements).toHaveLength(STATEMENTS_MAX)
    expect(statements.slice(0, 2)).toEqual([statement('SELECT 30'), statement('SELECT 59')])
    history.clear()
    expect([storage.text, history.statements]).toEqual([null, []])
  })

  it('are not stored when the node keeps no texts', () => {
    const storage = storageOf()
    const history = new StatementHistory(storage)
    history.add(statement('SELECT 1'))
    history.setPrivate(true)
    history.add(statement("SELECT 'secret'"))
    expect([storage.text, history.isInMemory, history.statements.length]).toEqual([null, true, 2])
  })

  it.each(['{', '"text"', '[null, 1, {"sql": 1}]'])('ignore the storage %s', (text) => {
    expect(new StatementHistory(storageOf(text)).statements).toEqual([])
  })

  it('survive a full storage', () => {
    const storage = {
      ...storageOf(),
      setItem: () => {
        throw new Error('QuotaExceededError')
      },
    }
    const history = new StatementHistory(storage)
    history.add(statement('SELECT 1'))
    expect(history.statements).toHaveLength(1)
  })
})

it('the position of an error has its line, column and text', () => {
  expect(positionText('SELECT id\nFORM users u', 15)).toBe('Line 2, column 6: users u')
  expect(positionText('SELECT', 6)).toBe('Line 1, column 7.')
})

it('keeps a statement with a password out of the storage', () => {
  const written: string[] = []
  const history = new StatementHistory({
    getItem: () => null,
    setItem: (_key, text) => written.push(text),
    removeItem: () => undefined,
  })
  history.add({ database: 'shop', sql: "ALTER ROLE ann PASSWORD 'hunter2'" })
  history.add({ database: 'shop', sql: 'SELECT 1' })
  expect(history.statements).toHaveLength(2)
  expect(written).toEqual([JSON.stringify([{ database: 'shop', sql: 'SELECT 1' }])])
})
