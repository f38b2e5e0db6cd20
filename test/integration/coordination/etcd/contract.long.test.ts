import { afterAll, beforeAll, describe } from 'vitest'
import { openEtcd } from '../../../../src/coordination/etcd/open-etcd.ts'
import { readEtcdUrl, type EtcdTarget } from '../../../../src/coordination/etcd/target.ts'
import { systemClock as clock } from '../../../../src/base/time/system-clock.ts'
import { coordinationContract } from '../../../support/contracts/coordination.ts'
import { silentLog } from '../../../support/log.ts'
import { etcdBin, TestEtcd } from '../../../support/processes/etcd.ts'

describe.skipIf(etcdBin === null)('coordination by etcd', () => {
  let etcd: TestEtcd
  let meshes = 0

  beforeAll(async () => {
    etcd = await TestEtcd.start()
  })
  afterAll(async () => {
    await etcd.remove()
  })

  coordinationContract('etcd', async () => {
    const clusterLabel = `mesh-${++meshes}`
    const target = readEtcdUrl(etcd.url(), '/') as EtcdTarget
    const opened: Array<{ stop(): void }> = []
    return await Promise.resolve({
      join: async () => {
        const node = await openEtcd({ target, clusterLabel, clock, log: silentLog })
        opened.push(node)
        return node
      },
      nowMs: () => clock.nowMs(),
      pass: async (ms) => {
        await new Promise((resolve) => setTimeout(resolve, ms))
      },
      close: async () => {
        for (const node of opened) node.stop()
        await Promise.resolve()
      },
    })
  })
})
