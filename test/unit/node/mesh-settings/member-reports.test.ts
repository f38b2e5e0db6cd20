import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { MemberReports } from '../../../../src/node/mesh-settings/member-reports.ts'

it('names the members that do not answer', async () => {
  const reports = new MemberReports({
    mesh: {
      request: () => Promise.reject(new MeshError('ERR_PEER_UNREACHABLE', 'No stream to 12D3…')),
      onRequest: () => Promise.resolve(),
      hasCurrentKey: () => true,
    },
    members: () => [{ peerId: 'a', name: 'away', isUp: true }],
    follower: { catchUp: () => Promise.resolve(), version: 1 },
    states: () => new Map(),
  })
  expect(await reports.ask(1)).toMatchObject([{ name: 'away', problem: 'No stream to 12D3…' }])
})
