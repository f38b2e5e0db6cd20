/** Uses etcd while servers die, drop answers or require passwords. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { type EtcdCoordination, openEtcd } from '../../../../src/coordination/etcd/open-etcd.ts'
import { readEtcdUrl } from '../../../../src/coordination/etcd/target.ts'
import { systemClock as clock } from '../../../../src/base/time/system-clock.ts'
import type { MeshError } from '../../../../src/base/errors.ts'
import type { Claim } from '../../../../src/coordination/coordination.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { etcdBin, TestEtcd } from '../../../support/processes/etcd.ts'

const { signal } = new AbortController()
const opened: EtcdCoordination[] = []

async function open(url: string, clusterLabel = 'mesh'): Promise<EtcdCoordination> {
  const target = readEtcdUrl(url, '/')
  if (typeof target === 'string') throw new Error(target)
  const node = await openEtcd({ target, clusterLabel, clock, log: createRecordingLog() })
  opened.push(node)
  return node
}

function claimOf(lease: string): Claim {
  const holder = { peerId: 'one', name: 'one', purpose: '' }
  return { id: randomBytes(16).toString('hex'), lease, holder, ttlMs: 10_000 }
}

async function set(node: EtcdCoordination, value: string): Promise<number> {
  return await node.change({ key: 'a', value, ifVersion: null }, signal)
}

afterEach(() => {
  for (const node of opened.splice(0)) node.stop()
})

describe.skipIf(etcdBin === null)('three etcd servers', () => {
  it('are used while two of them live, without a failed call', async () => {
    const etcd = await TestEtcd.start({ servers: 3 })
    try {
      const [node, other] = [await open(etcd.url()), await open(etcd.url())]
      // This node only listens, at the server that is about to die.
      let idle = await open(etcd.url())
      while (idle.status.server !== node.status.server) idle = await open(etcd.url())
      let idleNews = 0
      idle.observe({ handleValuesChanged: () => idleNews++ })
      const claim = claimOf('report')
      const held = await node.claim(claim, signal)
      let news = 0
      other.observe({ handleValuesChanged: () => news++ })
      await set(node, 'before')
      await vi.waitFor(() => {
        expect(news).toBeGreaterThan(0)
      }, 30_000)
      const inUse = etcd.ports.findIndex((port) => node.status.server.endsWith(`:${port}`))
      await etcd.kill(inUse)
      for (let round = 0; round < 20; round++) {
        await set(node, `after ${round}`)
        expect(await node.renew([claim.id], signal)).toEqual([held])
        expect(await other.leases(signal)).toHaveLength(1)
      }
      const before = { news, idleNews }
      await set(node, 'news')
      await vi.waitFor(() => {
        expect(news).toBeGreaterThan(before.news)
        expect(idleNews).toBeGreaterThan(before.idleNews)
      }, 10_000)
      await etcd.kill((inUse + 1) % 3)
      const error = (await set(node, 'x').catch((reason: unknown) => reason)) as MeshError
      expect(error).toMatchObject({ code: 'ERR_NO_COORDINATION' })
      expect(error.message).toMatch(/^etcd does not answer: 127\.0\.0\.1:\d+: /)
      expect(error.nextStep).toContain('Start a majority')
      expect(node.status.problem).not.toBeNull()
    } finally {
      await etcd.remove()
    }
  })
})

describe.skipIf(etcdBin === null)('a connection that breaks before the answer', () => {
  let etcd: TestEtcd
  let proxy: Server
  let url: string
  /** Number of calls of this path whose answers the proxy drops. */
  const dropped = { path: '', count: 0 }

  beforeAll(async () => {
    etcd = await TestEtcd.start()
    proxy = createServer((request, response) => {
      const path = (request.url ?? '').replace(/^\/v3\w*\//, '')
      const chunks: Buffer[] = []
      request.on('data', (chunk: Buffer) => chunks.push(chunk))
      request.on('end', () => {
        const target = `http://127.0.0.1:${etcd.ports[0]}${request.url}`
        void fetch(target, { method: 'POST', body: Buffer.concat(chunks) })
          .then(async (answer) => {
            const text = await answer.text()
            if (path === dropped.path && dropped.count-- > 0) response.destroy()
            else {
              const type = answer.headers.get('content-type') ?? 'text/plain'
              response.writeHead(answer.status, { 'content-type': type }).end(text)
            }
          })
          // A watch lasts until etcd is stopped.
          .catch(() => response.destroy())
      })
    })
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
    url = `etcd://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  })

  afterAll(async () => {
    proxy.closeAllConnections()
    proxy.close()
    await etcd.remove()
  })

  function drop(path: string, count: number): void {
    Object.assign(dropped, { path, count })
  }

  it('neither doubles a change nor reports a conflict with itself', async () => {
    const node = await open(url)
    const first = await set(node, 'first')
    drop('kv/txn', 1)
    const second = await node.change({ key: 'a', value: 'second', ifVersion: first }, signal)
    expect(second).toBe(first + 1)
    drop('kv/txn', 2)
    expect(await set(node, 'third')).toBe(second + 1)
    expect(await node.values('', signal)).toMatchObject([{ value: 'third', version: second + 1 }])
  })

  it('queues a repeated claim once', async () => {
    const node = await open(url)
    const claim = claimOf('report')
    for (const path of ['lease/grant', 'kv/txn', 'lease/keepalive']) {
      drop(path, 1)
      expect(await node.claim(claim, signal)).toMatchObject({ kind: 'held' })
      expect(await node.renew([claim.id], signal)).toMatchObject([{ kind: 'held' }])
    }
    drop('kv/lease/revoke', 1)
    await node.release(claim.id, signal)
    expect(await node.leases(signal)).toEqual([])
  })
})

describe.skipIf(etcdBin === null)('etcd with users', () => {
  it('needs user and password, uses a changed password, and never shows it', async () => {
    const etcd = await TestEtcd.start()
    const folder = await mkdtemp(join(tmpdir(), 'mesh-etcd-password-'))
    const file = join(folder, 'password')
    try {
      await etcd.call('auth/user/add', { name: 'root', password: 'r00t' })
      await etcd.call('auth/user/grant', { user: 'root', role: 'root' })
      await etcd.call('auth/user/add', { name: 'mesh', password: 'hunter2' })
      await etcd.call('auth/role/add', { name: 'mesh' })
      await etcd.call('auth/role/grant', {
        name: 'mesh',
        perm: {
          permType: 'READWRITE',
          key: Buffer.from('/reedbase/').toString('base64'),
          range_end: Buffer.from('/reedbase0').toString('base64'),
        },
      })
      await etcd.call('auth/user/grant', { user: 'mesh', role: 'mesh' })
      await etcd.call('auth/enable', {})

      await expect(set(await open(etcd.url()), 'x')).rejects.toMatchObject({
        code: 'ERR_NO_COORDINATION',
        message: expect.stringContaining('etcd refuses the node without a user') as string,
      })
      const wrong = await open(etcd.url('', 'mesh:hunter3@'))
      const error = (await set(wrong, 'x').catch((reason: unknown) => reason)) as MeshError
      expect(error.message).toContain('etcd refuses the user mesh')
      expect(error.nextStep).toContain('Correct user and password')
      expect(JSON.stringify([error, wrong.status])).not.toContain('hunter')

      await writeFile(file, 'hunter2\n')
      const node = await open(etcd.url(`?password-file=${file}`, 'mesh@'))
      await set(node, 'x')
      const claim = claimOf('report')
      expect(await node.claim(claim, signal)).toMatchObject({ kind: 'held' })
      // Any change of a user makes all tokens invalid.
      const root = await etcd.login('root', 'r00t')
      await etcd.call('auth/user/changepw', { name: 'mesh', password: 'hunter4' }, root)
      await writeFile(file, 'hunter4\n')
      await set(node, 'y')
      expect(await node.renew([claim.id], signal)).toMatchObject([{ kind: 'held' }])
    } finally {
      await etcd.remove()
      await rm(folder, { recursive: true })
    }
  })
})

describe.skipIf(etcdBin === null)('an etcd that changes while nodes use it', () => {
  it('is used on after authentication was switched on', async () => {
    const etcd = await TestEtcd.start()
    onTestFinished(() => etcd.remove())
    await etcd.call('auth/user/add', { name: 'root', password: 'r00t' })
    await etcd.call('auth/user/grant', { user: 'root', role: 'root' })
    const node = await open(etcd.url('', 'root:r00t@'))
    const claim = claimOf('report')
    const held = await node.claim(claim, signal)
    await etcd.call('auth/enable', {})
    expect(await node.renew([claim.id], signal)).toEqual([held])
    expect(await node.claim(claimOf('other'), signal)).toMatchObject({ kind: 'held' })
  })

  it('is shown as full during the alarm NOSPACE, also by a node that writes nothing', async () => {
    const etcd = await TestEtcd.start()
    onTestFinished(() => etcd.remove())
    const { header } = (await etcd.call('kv/range', { key: 'YQ==' })) as {
      readonly header: { readonly member_id: string }
    }
    const alarm = { alarm: 'NOSPACE', memberID: header.member_id }
    await etcd.call('maintenance/alarm', { ...alarm, action: 'ACTIVATE' })
    const node = await open(etcd.url())
    await vi.waitFor(() => {
      expect(node.status.problem).toContain('NOSPACE')
    }, 10_000)
    await node.values('', signal)
    expect(node.status.problem).toContain('etcdctl alarm disarm')
    await etcd.call('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' })
    await set(node, 'fits')
    expect(node.status.problem).toBeNull()
  })
})

it.each([
  ['etcd 3.3', 'v3beta'],
  ['etcd 3.1 and 3.2', 'v3alpha'],
])('finds the gateway of %s', async (_, gateway) => {
  const paths: string[] = []
  const server = createServer((request, response) => {
    paths.push(request.url ?? '')
    request.resume()
    if (request.url?.startsWith(`/${gateway}/`) === true) response.end('{"kvs":[]}')
    else response.writeHead(404).end('Not Found\n')
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  try {
    const node = await open(`etcd://127.0.0.1:${(server.address() as AddressInfo).port}`)
    expect(await node.values('', signal)).toEqual([])
    expect(paths).toContain(`/${gateway}/kv/range`)
    await vi.waitFor(() => {
      expect(paths).toContain(`/${gateway}/watch`)
    }, 30_000)
  } finally {
    server.closeAllConnections()
    server.close()
  }
})

it.each([
  [400, 'Client sent an HTTP request to an HTTPS server.\n', 'Write etcds://'],
  [
    421,
    '\netcd received your request, but the Host header was unrecognized.\n',
    '--host-whitelist',
  ],
  [404, '404 page not found\n', 'with its JSON gateway switched on'],
])('explains a refusal with the status %i and no JSON', async (status, text, nextStep) => {
  const server = createServer((request, response) => {
    request.resume()
    response.writeHead(status, { 'content-type': 'text/plain' }).end(text)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  try {
    const node = await open(`etcd://127.0.0.1:${(server.address() as AddressInfo).port}`)
    await expect(node.values('', signal)).rejects.toMatchObject({
      code: 'ERR_NO_COORDINATION',
      nextStep: expect.stringContaining(nextStep) as string,
    })
  } finally {
    server.closeAllConnections()
    server.close()
  }
})
