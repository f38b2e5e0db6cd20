import { describe, expect, it } from 'vitest'
import { argumentsOf } from '../../../../../src/cli/node-process/restarter.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { RollingRestartView } from '../../../../../src/node/restarts/views.ts'
import { FakeProcess } from '../../fake-context.ts'

type NodeView = RollingRestartView['nodes'][number]

const node = (name: string, state: NodeView['state'], sinceWallMs: number | null): NodeView => ({
  peerId: name,
  name,
  state,
  sinceWallMs,
  problem: state === 'failed' ? 'it did not start again: port in use' : null,
})
const view = (
  outcome: RollingRestartView['outcome'],
  ...nodes: NodeView[]
): RollingRestartView => ({
  id: '0123456789abcdef',
  by: 'db1',
  startedWallMs: 0,
  endedWallMs: outcome === 'running' ? null : 9_000,
  pauseMs: 2_000,
  upgrade: false,
  outcome,
  nodes,
})
const begun = view('running', node('db1', 'waiting', null), node('db2', 'waiting', null))

/** Creates a node that answers with these views, one after the other. */
function following(...views: readonly RollingRestartView[]): FakeProcess {
  const left = [...views]
  return new FakeProcess({
    control: ({ method }) => (method === 'restart-nodes' ? begun : left.shift()),
  })
}

describe('rdb restart --all', () => {
  it('writes a line for each step', async () => {
    const fake = following(
      view('running', node('db1', 'restarting', 1_000), node('db2', 'waiting', null)),
      view('running', node('db1', 'restarted', 3_500), node('db2', 'restarting', 5_500)),
      view('done', node('db1', 'restarted', 3_500), node('db2', 'restarted', 9_000)),
    )
    const { code, stdout } = await fake.run('restart', '--all', '--pause', '30s')
    expect(code).toBe(0)
    expect(stdout).toBe(
      `Restarting 2 nodes, one at a time: db1, db2.
1/2 db1 restarts…
1/2 db1 is back after 2.5s
2/2 db2 restarts…
2/2 db2 is back after 3.5s
Restarted 2 nodes in 9s.
`,
    )
    expect(fake.requests[0]).toMatchObject({ nodes: null, pauseMs: 30_000, upgrade: false })
  })

  it('fails with the reason of the node that stays down', async () => {
    const fake = following(
      view('stopped', node('db1', 'failed', 3_500), node('db2', 'waiting', null)),
    )
    const { code, stderr } = await fake.run('restart', '--nodes', 'db1, db2')
    expect(code).toBe(3)
    expect(stderr).toContain('stopped at db1: it did not start again: port in use')
    expect(fake.requests[0]).toMatchObject({ nodes: ['db1', 'db2'] })
  })

  it.each([
    ['cancelled', {}, 'Cancelled after 0 of 2 nodes.'],
    ['followed by another one', { id: 'another' }, 'Another restart has begun'],
  ])('exits with 3 when it is %s', async (_what, other, text) => {
    const fake = following({ ...view('cancelled', ...begun.nodes), ...other })
    const { code, stdout } = await fake.run('restart', '--all')
    expect([code, stdout]).toEqual([3, expect.stringContaining(text)])
  })

  it('says that it lost its node, and goes on when the node is back', async () => {
    const views = [
      null,
      null,
      null,
      view('done', node('db1', 'restarted', 3_500), node('db2', 'restarted', 9_000)),
    ]
    const fake = new FakeProcess({
      clockStepMs: 600,
      control: ({ method }) => {
        const next = method === 'restart-nodes' ? begun : views.shift()
        if (next === null) throw new MeshError('ERR_NO_NODE', 'no node answers')
        return next
      },
    })
    const { code, stdout, stderr } = await fake.run('restart', '--all', '--data-dir', '/nil/one')
    expect(code).toBe(0)
    expect(stdout).toContain('Restarted 2 nodes in 9s.')
    expect(stderr).toBe(`Lost the node on /nil/one. The restart goes on without it.
To follow it here, start that node again within 3m. Or run rdb restart --status on another node.
The node on /nil/one answers again.
`)
  })

  it.each([
    ['a short absence', { clockStepMs: 10 }],
    ['a long restart', { clockStepMs: 5_000, isReturning: true }],
  ])('hides %s of its node', async (_what, options) => {
    const views = [null, null, view('done', node('db1', 'restarted', 3_500))]
    const fake = new FakeProcess({
      ...options,
      control: ({ method }) => {
        const next = method === 'restart-nodes' ? begun : views.shift()
        if (next === null) throw new MeshError('ERR_NO_NODE', 'no node answers')
        return next
      },
    })
    expect(await fake.run('restart', '--all')).toMatchObject({ code: 0, stderr: '' })
  })

  it('reports what a cancelled restart leaves as it is, and never that a node still restarts', async () => {
    const cancelled = (...left: NodeView[]) =>
      new FakeProcess({
        control: () => view('cancelled', node('db1', 'restarting', 1_000), ...left),
      })
    const db2 = node('db2', 'waiting', null)
    expect((await cancelled(db2).run('restart', '--cancel')).stdout).toBe(
      'Cancelled. db1 is restarting and comes back. Left as they are: db2.\n',
    )
    expect((await cancelled().run('restart', '--cancel')).stdout).toBe(
      'Cancelled. db1 is restarting and comes back.\n',
    )
    const { stdout } = await cancelled(db2).run('restart', '--status')
    expect(stdout).toMatch(/db1 +│ was restarting at the end/)
    expect(stdout).toMatch(/db2 +│ left as it is/)
  })

  it('accepts a pause of 0s', async () => {
    const fake = following(view('done', node('db1', 'restarted', 3_500)))
    expect((await fake.run('restart', '--all', '--pause', '0s')).code).toBe(0)
    expect(fake.requests[0]).toMatchObject({ pauseMs: 0 })
  })

  it('says at Ctrl-C that the restart goes on', async () => {
    const fake: FakeProcess = new FakeProcess({
      control: ({ method }) => {
        if (method === 'restart-status') fake.signal('SIGINT')
        return begun
      },
    })
    const { code, stderr } = await fake.run('restart', '--all')
    expect([code, stderr]).toEqual([130, '\nThe restart goes on. rdb restart --status shows it.\n'])
  })

  it.each([
    [['--all', '--nodes', 'db1'], '--all and --nodes exclude each other'],
    [['--pause', '1s'], '--pause is the time between two nodes'],
    [['--cancel', '--upgrade'], '--cancel upgrades nothing'],
    [['--all', '--pause', 'long'], '--pause'],
  ])('refuses %j', async (args, message) => {
    const { code, stderr } = await new FakeProcess().run('restart', ...args)
    expect(code).toBe(2)
    expect(stderr).toContain(message)
  })
})

describe('the arguments of a restarted node', () => {
  it('name the data folder that its first start chose', () => {
    expect(argumentsOf(['start', './data'], '/nil/.reedbase-2')).toEqual([
      'start',
      './data',
      '--data-dir=/nil/.reedbase-2',
    ])
    const named = ['start', '--data-dir', 'one']
    expect(argumentsOf(named, '/nil/one')).toEqual(named)
  })
})
