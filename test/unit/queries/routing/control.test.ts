import { describe, expect, it } from 'vitest'
import { readControlRequest } from '../../../support/control-requests.ts'

const explain = {
  method: 'explain',
  database: 'db',
  sql: 'SELECT 1',
  hints: 'local-only',
  priority: 'high',
}

describe('a request to explain', () => {
  it('is read as it is, without what does not belong to it', () => {
    expect(readControlRequest(JSON.stringify({ ...explain, more: 1 }))).toEqual(explain)
    expect(
      readControlRequest(JSON.stringify({ method: 'explain', database: 'db', sql: '' })),
    ).toEqual({ ...explain, sql: '', hints: '', priority: 'normal' })
  })

  it.each<[object, string]>([
    [{ database: '' }, 'no database is named'],
    [{ sql: 1 }, 'the SQL of a query to explain must be a text'],
    [{ sql: undefined }, 'the SQL of a query to explain must be a text'],
    [{ hints: ['a'] }, 'the list of hints of a query to explain must be a text'],
    [{ priority: 'urgent' }, 'the priority of a query must be critical, high, normal, low'],
  ])('is refused with %j', (changes, message) => {
    expect(() => readControlRequest(JSON.stringify({ ...explain, ...changes }))).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID', message }),
    )
  })
})
