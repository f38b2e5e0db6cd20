import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { MemberReports } from '../../../../src/node/mesh-settings/member-reports.ts'

it('names the members whose version has no settings of the mesh', async () => {
  const cause = Object.assign(new Error('no protocol'), { name: 'UnsupportedProtocolError' })
  const reports = new MemberReports({
    mesh: {
      request: () =>
        Promise.reject(new MeshError('ERR_PEER_UNREACHABLE', 'No stream to 12D3…', { cause })),
      onRequest: () => Promise.resolve(),
      hasCurrentKey: () => true,
    },
    members: () => [{ peerId: 'a', name: 'old', isUp: true }],
    follower: { catchUp: () => Promise.resolve(), version: 1 },
    states: () => new Map(),
  })
  expect(await reports.ask(1)).toMatchObject([
    { name: 'old', problem: 'runs an older version, which has no settings of the mesh' },
  ])
})
