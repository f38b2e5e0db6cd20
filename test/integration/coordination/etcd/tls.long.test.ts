/** Uses etcd over TLS, with and without certificates and passwords of clients. */
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { type EtcdCoordination, openEtcd } from '../../../../src/coordination/etcd/open-etcd.ts'
import { type EtcdTarget, readEtcdUrl } from '../../../../src/coordination/etcd/target.ts'
import { systemClock as clock } from '../../../../src/base/time/system-clock.ts'
import { silentLog } from '../../../support/log.ts'
import { etcdBin, TestEtcd } from '../../../support/processes/etcd.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../../servers/loopback-certificate.ts'
import * as certificates from './certificates.ts'

const { signal } = new AbortController()
const opened: EtcdCoordination[] = []
let folder: string
const file = (name: string): string => join(folder, name)
const asClient = (name: string): string => `&cert=${file(`${name}.pem`)}&key=${file(`${name}.key`)}`

async function open(url: string): Promise<EtcdCoordination> {
  const target = readEtcdUrl(url, '/') as EtcdTarget
  const node = await openEtcd({ target, clusterLabel: 'mesh', clock, log: silentLog })
  opened.push(node)
  return node
}

async function set(node: EtcdCoordination): Promise<number> {
  return await node.change({ key: 'a', value: 'b', ifVersion: null }, signal)
}

function refusal(message: string, nextStep: string): object {
  return {
    code: 'ERR_NO_COORDINATION',
    message: expect.stringContaining(message) as string,
    nextStep: expect.stringContaining(nextStep) as string,
  }
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'mesh-etcd-tls-'))
  const contents = {
    'ca.pem': certificates.AUTHORITY,
    'server.pem': certificates.SERVER_CERTIFICATE,
    'server.key': certificates.SERVER_KEY,
    'client.pem': certificates.CLIENT_CERTIFICATE,
    'client.key': certificates.CLIENT_KEY,
    'named.pem': certificates.NAMED_CLIENT_CERTIFICATE,
    'named.key': certificates.CLIENT_KEY,
    'stranger.pem': CERTIFICATE,
    'stranger.key': CERTIFICATE_KEY,
  }
  for (const [name, content] of Object.entries(contents)) await writeFile(file(name), content)
})
afterAll(async () => {
  await rm(folder, { recursive: true })
})
afterEach(() => {
  for (const node of opened.splice(0)) node.stop()
})

describe.skipIf(etcdBin === null)('etcd that requires client certificates and a user', () => {
  let etcd: TestEtcd
  let ca: string
  beforeAll(async () => {
    ca = `?cacert=${file('ca.pem')}`
    const tls = { cert: file('server.pem'), key: file('server.key'), clientCa: file('ca.pem') }
    etcd = await TestEtcd.start({ tls })
    await etcd.call('auth/user/add', { name: 'root', password: 'r00t' })
    await etcd.call('auth/user/grant', { user: 'root', role: 'root' })
    await etcd.call('auth/enable', {})
  })
  afterAll(async () => {
    await etcd.remove()
  })

  it('is used with both', async () => {
    await set(await open(etcd.url(ca + asClient('client'), 'root:r00t@')))
    await expect(
      set(await open(etcd.url(ca + asClient('client'), 'root:hunter2@'))),
    ).rejects.toMatchObject(refusal('refuses the user root', 'Correct user and password'))
  })

  it('says which certificate is missing or wrong', async () => {
    const user = 'root:r00t@'
    await expect(set(await open(etcd.url(ca, user)))).rejects.toMatchObject(
      refusal('requires a client certificate', '?cert=PATH&key=PATH'),
    )
    await expect(set(await open(etcd.url(ca + asClient('stranger'), user)))).rejects.toMatchObject(
      refusal(file('stranger.pem'), '--trusted-ca-file'),
    )
    for (const authority of ['?', `?cacert=${file('stranger.pem')}`])
      await expect(
        set(await open(etcd.url(authority + asClient('client'), user))),
      ).rejects.toMatchObject(refusal('authority of its certificate is unknown', '?cacert=PATH'))
    const byName = etcd.url(ca + asClient('client'), user).replace('127.0.0.1', 'localhost')
    await expect(set(await open(etcd.url(ca + asClient('named'), user)))).rejects.toMatchObject(
      refusal('common name', 'without a common name'),
    )
    await expect(set(await open(byName))).rejects.toMatchObject(
      refusal('localhost', 'as its certificate names it'),
    )
  })

  it('is used with renewed certificates, without a restart of the node', async () => {
    await copyFile(file('stranger.pem'), file('renewed.pem'))
    await copyFile(file('stranger.key'), file('renewed.key'))
    const node = await open(etcd.url(ca + asClient('renewed'), 'root:r00t@'))
    await expect(set(node)).rejects.toMatchObject({ code: 'ERR_NO_COORDINATION' })
    await copyFile(file('client.key'), file('renewed.key'))
    await copyFile(file('client.pem'), file('renewed.pem'))
    await set(node)
  })
})

describe('TLS files for etcd', () => {
  it('are checked before the node starts', async () => {
    const url = 'etcds://127.0.0.1:1'
    await expect(open(`${url}?cacert=/nowhere.pem`)).rejects.toMatchObject(
      refusal('/nowhere.pem', 'correct cacert'),
    )
    await expect(open(`${url}?cacert=${file('client.key')}`)).rejects.toMatchObject(
      refusal('holds no certificate', 'as cacert'),
    )
    const mixed = `?cert=${file('client.pem')}&key=${file('stranger.key')}`
    await expect(open(url + mixed)).rejects.toMatchObject(
      refusal('does not belong to the certificate', 'same renewal'),
    )
  })
})
