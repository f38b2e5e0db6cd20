import type { QueryEngine } from '../../src/engines/engine.ts'
import { createRowsResult } from '../../src/query-protocol/results/rows-result.ts'

/**
 * An engine that takes every statement for a read and answers with the statement's text. `changes`
 * replace its members; getters stay getters.
 */
export function fakeEngine(changes: Partial<QueryEngine> = {}): QueryEngine {
  const engine: QueryEngine = {
    database: 'db',
    kind: 'test',
    role: 'replica',
    isReady: () => true,
    classify: () => Promise.resolve('read'),
    execute: ({ sql }) =>
      Promise.resolve(createRowsResult([{ name: 'sql', type: 'text' }], [[sql]])),
    close: () => Promise.resolve(),
  }
  return Object.defineProperties(engine, Object.getOwnPropertyDescriptors(changes))
}
