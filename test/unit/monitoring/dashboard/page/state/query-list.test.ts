import { describe, expect, it } from 'vitest'
import {
  QUERIES_MAX,
  type ShownQuery,
} from '../../../../../../src/monitoring/dashboard/page/state/dashboard-state.ts'
import { QueryList } from '../../../../../../src/monitoring/dashboard/page/state/query-list.ts'
import { queryRecord } from '../../../../servers/http/fake-node.ts'

function shown(id: number, changes: Parameters<typeof queryRecord>[1] = {}): ShownQuery {
  return { key: String(id), query: queryRecord(id, changes) }
}

function keys(list: QueryList): string[] {
  return list.shown.map(({ key }) => key)
}

describe('the list of queries', () => {
  it('shows the latest first, each once, and a bounded number', () => {
    const list = new QueryList()
    list.add([shown(2), shown(1)])
    list.add([shown(3), shown(2)])
    expect(keys(list)).toEqual(['3', '2', '1'])
    for (let id = 4; id < 300; id++) list.add([shown(id)])
    expect(list.shown).toHaveLength(QUERIES_MAX)
    expect(keys(list)[0]).toBe('299')
    expect(list.newer).toBe(0)
  })

  it('is frozen while a query is open, and counts new ones', () => {
    const list = new QueryList()
    list.add([shown(1), shown(2)])
    list.open('1', true)
    for (let id = 3; id < 203; id++) list.add([shown(id)])
    expect([keys(list), list.newer]).toEqual([['2', '1'], 200])
    list.open('1', false)
    expect([keys(list)[0], list.newer]).toEqual(['202', 0])
  })

  it('stays paused, however many queries are opened and closed', () => {
    const list = new QueryList()
    list.add([shown(1)])
    list.pause(true)
    list.add([shown(2)])
    list.open('1', true)
    list.open('1', false)
    expect([keys(list), list.newer, list.isPaused]).toEqual([['1'], 1, true])
    list.showNewer()
    expect([keys(list), list.newer, list.isPaused]).toEqual([['2', '1'], 0, true])
    list.add([shown(3)])
    expect([keys(list), list.newer]).toEqual([['2', '1'], 1])
    list.pause(false)
    expect(keys(list)).toEqual(['3', '2', '1'])
  })

  it('keeps rare queries that pass a filter among many others', () => {
    const list = new QueryList()
    list.add([shown(1, { outcome: 'error' }), shown(2, { decision: 'forward' })])
    list.add([shown(3, { isSlow: true })])
    for (let id = 10; id < 500; id++) list.add([shown(id)])
    list.choose('failed')
    expect(keys(list)).toEqual(['1'])
    list.choose('forwarded')
    expect(keys(list)).toEqual(['2'])
    list.choose('slow')
    expect(keys(list)).toEqual(['3'])
    list.pause(true)
    list.add([shown(501)])
    // Only what passes the filter is newer.
    expect(list.newer).toBe(0)
  })
})
