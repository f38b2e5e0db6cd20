import type { NodeRestart, RestartPlan } from '../../../../../src/node/restarts/core/plan.ts'

export const waiting = (name: string): NodeRestart => ({
  peerId: `peer-${name}`,
  name,
  state: 'waiting',
  sinceWallMs: null,
  run: null,
  unready: [],
  problem: null,
})

export const planOf = (
  names: readonly string[],
  changes: Partial<RestartPlan> = {},
): RestartPlan => ({
  id: '0123456789abcdef',
  by: { peerId: 'peer-a', name: 'a' },
  signature: '',
  startedWallMs: 1_000,
  endedWallMs: null,
  pauseMs: 5_000,
  awayMsMax: 60_000,
  isUpgrade: false,
  nodes: names.map(waiting),
  outcome: 'running',
  ...changes,
})
