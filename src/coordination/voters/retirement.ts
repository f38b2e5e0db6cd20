/**
 * Ensures that the group can continue without this node, which is about to stop. Usually nothing
 * has to change. If the group needs this node's vote, the leader first gives it to another member.
 * Without one, the node stays a voter, and the group waits for its return.
 */
import { type Clock, pause } from '../../base/time/clock.ts'
import type { MeshGroup } from '../group/mesh-group.ts'

/** Maximum time for which a stopping node waits for the group. */
export const RETIRE_MS = 3_000
const CHECK_MS = 10

export interface RetirementDeps {
  readonly group: Pick<
    MeshGroup,
    'belonging' | 'leader' | 'isLeading' | 'isQuorumUp' | 'retire' | 'handOver'
  >
  readonly selfPeerId: string
  readonly clock: Clock
  /** Asks the leader to call its `retire` for this node. Resolves to false if it does not lead. */
  readonly ask: (leaderPeerId: string) => Promise<boolean>
}

export async function retire({ group, selfPeerId, clock, ask }: RetirementDeps): Promise<void> {
  // A removed voter need not wait, and could wait in vain: the next leader does not write to it.
  const isRemoved = (): boolean => group.belonging.group?.voters.includes(selfPeerId) !== true
  if (group.belonging.voter === null) return
  const untilMs = clock.nowMs() + RETIRE_MS
  let isSpared = false
  while (!isSpared && !isRemoved() && clock.nowMs() < untilMs) {
    const { leader } = group
    if (leader === null && !group.isQuorumUp) break
    if (leader === null) await pause(clock, CHECK_MS)
    else if (leader === selfPeerId) isSpared = await group.retire(selfPeerId, RETIRE_MS)
    else isSpared = await ask(leader)
  }
  const isHandedOver = group.isQuorumUp && group.handOver()
  while (isHandedOver && group.isLeading && clock.nowMs() < untilMs) await pause(clock, CHECK_MS)
}
