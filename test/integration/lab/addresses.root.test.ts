/** Nodes that listen on every address, on hosts with several networks, NAT and IPv6. */
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { addressOf } from '../../../scripts/lab/addresses.ts'
import { LabNetwork } from '../../../scripts/lab/network.ts'
import { createFolder, removeFolder, runCommand } from '../../../scripts/lab/ownership.ts'
import { createMeshKey, prepareDataDir } from '../../../scripts/lab/programs.ts'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { formatAddress } from '../../../src/cli/output/format.ts'
import type { MemberView } from '../../../src/mesh/membership/views.ts'
import { hasLabHosts } from '../../support/processes/lab-hosts.ts'
import { until } from '../../support/processes/nodes.ts'

const rdbPath = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))

describe.skipIf(!hasLabHosts('tests of addresses'))('nodes on separate hosts', () => {
  let network: LabNetwork
  let folder: string
  const nodes = new Map<number, { readonly child: ChildProcess; log: string }>()

  beforeEach(() => {
    network = new LabNetwork(3)
    network.addDockerBridges()
    folder = createFolder()
    createMeshKey(folder)
  })
  afterEach(({ task }) => {
    if (task.result?.state === 'fail')
      for (const [host, { log }] of nodes) process.stderr.write(`log of host${host}:\n${log}`)
    nodes.clear()
    network.remove()
    removeFolder(folder)
  })

  const shell = (host: number, script: string): string =>
    runCommand(network.on(host, ['sh', '-ec', script]))

  function start(host: number, listen: string, seed: string | null, logLevel = 'info'): void {
    const [program = '', ...args] = network.on(host, [
      ...[process.execPath, rdbPath, 'start', '--name', `host${host}`, '--listen', listen],
      ...['--data-dir', prepareDataDir(folder, host, true), '--log-format', 'json'],
      ...['--http-listen', 'off', '--postgres-listen', 'off', '--log-level', logLevel],
      ...(seed === null ? [] : ['--seed', seed]),
    ])
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    const node = { child, log: '' }
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      node.log += text
    })
    nodes.set(host, node)
  }

  const untilLogged = (host: number, text: string): Promise<boolean> =>
    until(`host${host} to log "${text}"`, () => nodes.get(host)?.log.includes(text))

  /** Waits until `by` shows `host` at this address, and gets answers to its datagrams. */
  async function untilReached(by: number, host: number, address: string): Promise<void> {
    await untilLogged(by, `host${by} listens`)
    const shown = async (): Promise<unknown> => {
      const dataDir = join(folder, `host${by}`)
      const views = await callControlOnce({ dataDir }, { method: 'members' })
      const view = (views as MemberView[]).find(({ name }) => name === `host${host}`)
      return [formatAddress(view?.record.tcpMultiaddrs[0] ?? ''), view?.path]
    }
    await expect
      .poll(shown, { timeout: 30_000, interval: 200 })
      .toEqual([address, by === host ? null : 'direct'])
  }

  /** The findings of `rdb doctor` about the network, each with its remedy. */
  function doctor(host: number): string {
    const command = `'${process.execPath}' '${rdbPath}' doctor --data-dir '${folder}/host${host}'`
    return shell(host, `${command} | grep -A1 ' reachability '`)
  }

  async function expectCrashFound(host: number, observers: readonly number[]): Promise<void> {
    nodes.get(host)?.child.kill('SIGKILL')
    for (const by of observers) {
      await untilLogged(by, `host${host} failed`)
      expect(nodes.get(by)?.log).toMatch(new RegExp(`host${host} failed[^"]*refuses connections`))
    }
  }

  it('use the network that they share, among many, and find a crash by the port', async () => {
    // Each host has ten networks of its own, whose addresses come before the shared one.
    for (const host of [0, 1])
      shell(
        host,
        `ip addr flush dev eth0
        for net in 0 1 2 3 4 5 6 7 8 9; do ip addr add 192.168.${host + 1}$net.1/24 dev eth0; done
        ip addr add ${addressOf(host)}/24 dev eth0`,
      )
    start(0, '0.0.0.0:7400', null)
    await untilLogged(0, 'host0 listens')
    start(1, '0.0.0.0:7400', `${addressOf(0)}:7400`)
    for (const by of [0, 1])
      for (const host of [1, 0]) await untilReached(by, host, `${addressOf(host)}:7400`)
    await expectCrashFound(0, [1])
  })

  it('move to a second network when the first one fails', async () => {
    for (const host of [0, 1]) shell(host, `ip addr add 10.88.0.${host + 1}/24 dev eth0`)
    start(0, '0.0.0.0:7400', null)
    await untilLogged(0, 'host0 listens')
    start(1, '0.0.0.0:7400', `${addressOf(0)}:7400`)
    await untilReached(1, 0, `${addressOf(0)}:7400`)
    for (const host of [0, 1]) shell(host, `ip route add blackhole ${addressOf(1 - host)}`)
    await untilReached(1, 0, '10.88.0.1:7400')
    await untilReached(0, 1, '10.88.0.2:7400')
    await until('a connection over the second network', () =>
      shell(1, 'ss -Htn state established dst 10.88.0.1').includes(':7400'),
    )
    expect(nodes.get(1)?.log).not.toContain('host0 failed')
  })

  it('reach a node on [::] by IPv4 and by IPv6', async () => {
    shell(0, 'ip addr add fd77::1/64 dev eth0 nodad')
    shell(1, 'ip addr add fd77::2/64 dev eth0 nodad')
    start(0, '[::]:7400', null)
    await untilLogged(0, 'host0 listens')
    start(1, '[fd77::2]:7400', '[fd77::1]:7400')
    start(2, '0.0.0.0:7400', `${addressOf(0)}:7400`)
    await untilReached(1, 0, '[fd77::1]:7400')
    await untilReached(2, 0, `${addressOf(0)}:7400`)
    await untilReached(0, 1, '[fd77::2]:7400')
    await untilReached(0, 2, `${addressOf(2)}:7400`)
  })

  it('reach a node behind NAT at its forwarded port, without --advertise', async () => {
    // Host 1 is the router of host 2.
    shell(
      2,
      `ip addr flush dev eth0; ip addr add 192.168.9.2/24 dev eth0
      ip route add default via 192.168.9.1`,
    )
    shell(
      1,
      `ip addr add 192.168.9.1/24 dev eth0
      echo 1 > /proc/sys/net/ipv4/ip_forward
      for link in all eth0; do echo 0 > /proc/sys/net/ipv4/conf/$link/send_redirects; done
      nft 'add table ip nat
        add chain ip nat inward { type nat hook prerouting priority -100; }
        add chain ip nat outward { type nat hook postrouting priority 100; }
        add rule ip nat inward ip daddr ${addressOf(1)} meta l4proto { tcp, udp } th dport 7400 dnat to 192.168.9.2
        add rule ip nat outward ip saddr 192.168.9.2 snat to ${addressOf(1)}'`,
    )
    start(0, '0.0.0.0:7400', null, 'debug')
    await untilLogged(0, 'host0 listens')
    start(2, '0.0.0.0:7400', `${addressOf(0)}:7400`)
    await untilReached(0, 2, `${addressOf(1)}:7400`)
    await untilReached(2, 0, `${addressOf(0)}:7400`)
    // A closed port proves a crash only after the node has once been reached there.
    await untilLogged(0, `host2 accepts connections at ${addressOf(1)}:7400`)
    expect(doctor(2)).toMatch(/ok .* this node is behind NAT: host0 sees it .* --advertise/)
    await expectCrashFound(2, [0])

    shell(1, 'nft flush chain ip nat inward')
    start(2, '0.0.0.0:7401', `${addressOf(0)}:7400`)
    await untilReached(2, 0, `${addressOf(0)}:7400`)
    for (const host of [0, 2])
      expect(doctor(host)).toMatch(
        new RegExp(`warn .* is behind NAT.*\\n.* --advertise ${addressOf(1)}:PORT`),
      )
  })

  it('learn from rdb doctor that a path drops large packets, in either direction', async () => {
    // Without this, the kernel passes many segments through the filter as one packet.
    for (const host of [0, 1]) shell(host, 'ip link set eth0 gso_max_segs 1')
    start(0, '0.0.0.0:7400', null)
    await untilLogged(0, 'host0 listens')
    start(1, '0.0.0.0:7400', `${addressOf(0)}:7400`)
    await untilReached(1, 0, `${addressOf(0)}:7400`)
    expect(doctor(1)).toContain('reach each other over UDP and TCP')
    shell(
      1,
      `nft 'add table ip narrow
        add chain ip narrow inward { type filter hook input priority 0; }
        add rule ip narrow inward meta l4proto udp meta length > 1300 drop'`,
    )
    expect(doctor(1).match(/large packets over \w+/g)).toEqual(['large packets over UDP'])
    shell(1, `nft 'add rule ip narrow inward meta length > 1450 drop'`)
    expect(doctor(0)).toContain('host1 drops large packets over TCP')
    for (const { log } of nodes.values()) expect(log).not.toContain('Refused inbound')
    nodes.get(1)?.child.kill('SIGKILL')
    await untilLogged(0, 'host1 failed')
    expect(doctor(1)).toContain(`the seed ${addressOf(0)}:7400 drops large packets over TCP`)
  })
})
