import { describe, expect, it } from 'vitest'
import { CopyPositions } from '../../../../src/databases/replication/copy-positions.ts'
import type { SourceRole } from '../../../../src/databases/replication/copy-role.ts'

/** A primary that has taken over from state 5 of epoch 1. */
function reach(position: string, isLossless: boolean): Promise<string> {
  const cuts = [{ epoch: 1, run: 'r', sequence: 5, mark: null, nextEpoch: 2, isLossless }]
  const role = {
    kind: 'source',
    source: { history: { identity: '7', epoch: 2 } },
    lease: { hold: null, record: { cuts } },
  } as unknown as SourceRole
  return new CopyPositions('sales', () => role, 0).untilReached(
    position,
    new AbortController().signal,
  )
}

describe('the last write of a session, after a takeover', () => {
  it('moves into the new epoch if the follower had it', async () => {
    expect(await reach('7/1/0/5', false)).toBe('7/2/0/5')
    expect(await reach('7/1/0/6', true)).toBe('7/2/0/6')
  })

  it('is reported as lost otherwise, with a position to go on from', async () => {
    await expect(reach('7/1/0/6', false)).rejects.toMatchObject({
      code: 'ERR_WRITE_LOST',
      details: { position: '7/2/0/0' },
    })
    expect(await reach('7/2/0/0', false)).toBe('7/2/0/0')
  })
})
