import { expect, describe, it } from 'vitest'
import { INTERFACES_MAX, readHostTraffic } from '../../../../../src/mesh/load/host/host-traffic.ts'
import { fixtureFolder } from '../../../../support/fixture-folder.ts'

const diskstats = [
  ' 253       0 vda 100 1 2000 10 50 2 4000 20 0 30 30 0 0 0 0',
  ' 253       1 vda1 90 1 1900 10 50 2 3900 20 0 30 30 0 0 0 0',
  ' 259       0 nvme0n1 1 0 8 0 1 0 16 0 0 0 0',
  ' 252       0 dm-0 5 0 500 0 5 0 500 0 0 0 0',
  '   7       0 loop0 5 0 500 0 5 0 500 0 0 0 0',
].join('\n')
const network = [
  'Inter-|   Receive                                                |  Transmit',
  ' face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed',
  '    lo: 999 9 0 0 0 0 0 0 999 9 0 0 0 0 0 0',
  '  eth0:1000 10 3 0 0 0 0 0 2000 20 4 0 0 0 0 0',
  ' wlan0: 5 1 0 0 0 0 0 0 6 1 0 0 0 0 0 0',
].join('\n')
const blocks = {
  'block/vda/size': '',
  'block/nvme0n1/size': '',
  'block/dm-0/size': '',
  'block/loop0/size': '',
}

describe('the traffic of a host', () => {
  it('is that of its whole disks, in bytes, and of its interfaces but loopback', async () => {
    const root = fixtureFolder({ diskstats, 'net/dev': network, ...blocks })
    expect(
      await readHostTraffic(root, { procRoot: root, sysRoot: root, platform: 'linux' }),
    ).toMatchObject({
      disk: { readBytes: 2008 * 512, writtenBytes: 4016 * 512 },
      interfaces: [
        { name: 'eth0', receivedBytes: 1000, sentBytes: 2000, errors: 7 },
        { name: 'wlan0', receivedBytes: 5, sentBytes: 6, errors: 0 },
      ],
    })
  })

  it('names no more interfaces than the bound', async () => {
    const many = Array.from(
      { length: 40 },
      (_, index) => `  veth${index}: 1 1 0 0 0 0 0 0 1 1 0 0 0 0 0 0`,
    ).join('\n')
    const root = fixtureFolder({ diskstats, 'net/dev': many, ...blocks })
    expect(
      (await readHostTraffic(root, { procRoot: root, sysRoot: root, platform: 'linux' }))
        .interfaces,
    ).toHaveLength(INTERFACES_MAX)
  })

  it('comes with the room on the disk of the folder', async () => {
    const root = fixtureFolder({ diskstats, 'net/dev': network, ...blocks })
    const { folder } = await readHostTraffic(root, {
      procRoot: root,
      sysRoot: root,
      platform: 'linux',
    })
    expect(folder?.sizeBytes).toBeGreaterThan(folder?.availableBytes ?? Infinity)
    expect(folder?.availableBytes).toBeGreaterThan(0)
  })
})

it('omits what Linux does not offer', async () => {
  const root = fixtureFolder({ diskstats, 'net/dev': 'eth0: garbled' })
  expect(
    await readHostTraffic(root, { procRoot: root, sysRoot: root, platform: 'linux' }),
  ).toMatchObject({ disk: null, interfaces: [] })
})

it('reads the tools of macOS', async () => {
  const netstat = [
    'Name  Mtu   Network     Address            Ipkts Ierrs Ibytes Opkts Oerrs Obytes Coll',
    'lo0   16384 <Link#1>                           9     0    900     9     0    900    0',
    'gif0* 1280  <Link#2>                           0     0      0     0     0      0    0',
    'en0   1500  <Link#4>    02:00:00:00:00:11     10     1   1000    20     2   2000    0',
    'en0   1500  192.0.2     192.0.2.5             10     -   1000    20     -   2000    -',
  ].join('\n')
  const ioreg = '"Statistics" = {"Bytes (Read)"=5,"Errors (Read)"=1,"Bytes (Write)"=7}\n'.repeat(2)
  const run = (tool: string) => Promise.resolve(tool === 'netstat' ? netstat : ioreg)
  expect(await readHostTraffic('.', { platform: 'darwin', run })).toMatchObject({
    disk: { readBytes: 10, writtenBytes: 14 },
    interfaces: [{ name: 'en0', receivedBytes: 1000, sentBytes: 2000, errors: 3 }],
  })
})
