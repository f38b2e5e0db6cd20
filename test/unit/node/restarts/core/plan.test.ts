import { describe, expect, it } from 'vitest'
import { type RestartCandidate, restartOrder } from '../../../../../src/node/restarts/core/plan.ts'

const server = { report: null, isOrphaned: false, inUse: null }
const node = (
  name: string,
  databases: RestartCandidate['databases'],
  isLeader = false,
): RestartCandidate => ({ peerId: `peer-${name}`, name, databases, isLeader })
const order = (...nodes: RestartCandidate[]): string[] =>
  restartOrder(nodes).map(({ name }) => name)

describe('the order of a rolling restart', () => {
  it('has replicas before primaries, and servers that may fail over last', () => {
    expect(
      order(
        node('postgres', [{ role: 'primary', server }]),
        node('primary', [{ role: 'replica' }, { role: 'primary' }]),
        node('replica', [{ role: 'replica', server }]),
        node('gateway', []),
      ),
    ).toEqual(['gateway', 'replica', 'primary', 'postgres'])
  })

  it('has the leader of the coordination group last among its equals', () => {
    expect(
      order(node('a', [], true), node('c', []), node('b', []), node('d', [{ role: 'primary' }])),
    ).toEqual(['b', 'c', 'a', 'd'])
  })
})
