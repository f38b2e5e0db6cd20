import { expect, it } from 'vitest'
import type { GroupView } from '../../../../../src/coordination/views.ts'
import { FakeProcess } from '../../fake-context.ts'

const voter = { isUp: true, isLeader: false, isLocal: false }
const group: GroupView = {
  group: 'a'.repeat(32),
  leader: null,
  term: 3,
  voters: [
    { ...voter, peerId: 'one', name: 'db1', isLocal: true },
    { ...voter, peerId: 'two', name: 'db2' },
  ],
  spareVoters: 0,
}

it('coordination:status shows the addresses of voters that are down, and only theirs', async () => {
  const statusOf = async (view: GroupView): Promise<string> =>
    (await new FakeProcess({ control: () => view }).run('coordination:status')).stdout
  expect(await statusOf(group)).not.toContain('ADDRESS')
  const [one, two] = group.voters as [GroupView['voters'][0], GroupView['voters'][0]]
  const down = { ...two, isUp: false, tcpMultiaddrs: ['/ip4/10.0.0.2/tcp/7400'] }
  expect(await statusOf({ ...group, voters: [one, down], spareVoters: -1 })).toContain(
    '│ db2         │ down  │      │ 10.0.0.2:7400 │\n',
  )
})
