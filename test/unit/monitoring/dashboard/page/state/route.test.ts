import { describe, expect, it } from 'vitest'
import {
  hrefOf,
  OVERVIEW,
  routeOf,
} from '../../../../../../src/monitoring/dashboard/page/state/route.ts'

describe('the address of a page', () => {
  it('names nodes and databases, whatever their names contain', () => {
    for (const name of ['paris-a', 'a/b?c#d', 'ünï cödé', '50%', '<b>'])
      for (const page of ['node', 'database'] as const)
        for (const query of ['', 'range=24h'])
          expect(routeOf(hrefOf({ page, name, query }))).toEqual({ page, name, query })
  })

  it('keeps settings of the overview', () => {
    expect(routeOf('#/?range=24h')).toEqual({ page: 'overview', query: 'range=24h' })
    expect(hrefOf(OVERVIEW)).toBe('#/')
  })

  it('names the settings of the mesh', () => {
    for (const query of ['', 'range=24h'])
      expect(routeOf(hrefOf({ page: 'settings', query }))).toEqual({ page: 'settings', query })
  })

  it('shows the overview for anything else', () => {
    for (const hash of ['', '#', '#main', '#/node', '#/node/', '#/nobody/x', '#/node/a/b'])
      expect(routeOf(hash)).toEqual(OVERVIEW)
  })

  it('accepts a lone percent sign typed by hand', () => {
    expect(routeOf('#/node/50%')).toEqual({ page: 'node', name: '50%', query: '' })
  })
})
