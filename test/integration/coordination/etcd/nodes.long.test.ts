import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { LeaseView } from '../../../../src/coordination/coordination.ts'
import type { NodeStatusView } from '../../../../src/node/status-view.ts'
import { etcdBin, TestEtcd } from '../../../support/processes/etcd.ts'
import { type NodeProcess, startRdb, TestMesh, until } from '../../../support/processes/nodes.ts'

describe.skipIf(etcdBin === null)('nodes that agree through etcd', () => {
  let etcd: TestEtcd
  let mesh: TestMesh
  let one: NodeProcess
  let two: NodeProcess

  beforeAll(async () => {
    etcd = await TestEtcd.start()
    mesh = await TestMesh.create()
    const nodes = await mesh.startAll(['one', 'two'], { args: ['--coordination', etcd.url()] })
    ;[one, two] = nodes as [NodeProcess, NodeProcess]
  })

  afterAll(async () => {
    await mesh.stop()
    await etcd.remove()
  })

  it('give the lease of a killed node to the next waiter, with a higher token', async () => {
    const run = (node: NodeProcess, script: string) =>
      startRdb([
        ...['lease:run', 'report', '--ttl', '2s', '--data-dir', node.dataDir],
        ...['--', process.execPath, '-e', script],
      ])
    const printToken = 'console.log(process.env.REEDBASE_LEASE_TOKEN)'
    const first = run(one, `${printToken}; setInterval(() => {}, 1000)`)
    await until('the first command to hold the lease', () => first.stdoutSoFar() !== '')
    const second = run(two, printToken)
    const [lease] = await until('the second command to wait', async () => {
      const leases = await two.json<LeaseView[]>(['lease:list'])
      return leases[0]?.waiting.length === 1 ? leases : null
    })
    expect(lease).toMatchObject({ name: 'report', holder: { name: 'one' } })
    expect(second.stdoutSoFar()).toBe('')
    one.child.kill('SIGKILL')
    const { code, stdout } = await second.ended
    expect(code).toBe(0)
    expect(Number(stdout)).toBeGreaterThan(Number(first.stdoutSoFar()))
    expect((await first.ended).code).not.toBe(0)
  })

  it('have no group of their own', async () => {
    const { code, stderr } = await two.rdb(['coordination:init'])
    expect(code).not.toBe(0)
    expect(stderr).toContain('etcd')
  })

  it('say that etcd does not answer, also to a node that did not call it', async () => {
    const isKnown = async (): Promise<boolean> => {
      const { etcd: known } = await two.json<NodeStatusView>(['status'])
      return typeof known?.problem === 'string'
    }
    expect((await two.rdb(['settings:set', 'cpuThreshold', '71', '--everywhere'])).code).toBe(0)
    expect(await isKnown()).toBe(false)
    await etcd.kill(0)
    await until('the node to notice it without a call', isKnown)
    const changes = [
      ['settings:set', 'cpuThreshold', '72', '--everywhere'],
      ['settings:unset', 'cpuThreshold', '--everywhere'],
      ['restart', '--all'],
      ['users:add', 'ann'],
    ].map((args) => two.rdb(args, { stdin: 'secret' }))
    for (const { code, stderr } of await Promise.all(changes)) {
      expect(stderr).toContain('etcd does not answer: ')
      expect(stderr).toContain('ERR_NO_COORDINATION')
      expect(code).toBe(3)
    }
    const { code, stdout } = await two.rdb(['coordination:status'])
    expect(stdout).toContain('which fails: ')
    expect(code).toBe(3)
  })
})
