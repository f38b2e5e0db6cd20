/** The events in the life of three hosts. Each ends when the hosts are left to themselves. */
import { readFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Random } from '../../../src/base/core/random.ts'
import type { MemberView } from '../../../src/mesh/membership/views.ts'
import { eventually } from '../copies/site.ts'
import type { Clients } from '../takeover/clients.ts'
import { DATABASE, HOSTS } from '../takeover/voting-hosts.ts'
import type { Host } from './host.ts'
import { checkViews, checkVoters, findingsAt, untilAgreed } from './judge.ts'
import { rotation } from './rotation.ts'
import { PATIENCE_MS, type Site } from './site.ts'

/** Longer than the minute after which an absent voter may be replaced. */
const LONG_PAUSE_MS = 75_000
const STARVED_SECONDS = 25
const LOOPS_PER_CORE = 20

export interface EventDeps {
  readonly site: Site
  readonly clients: Clients
  readonly random: Random
  /** The hosts in a seeded order. An event of one host strikes the first. */
  readonly hosts: readonly [Host, Host, Host]
  readonly isShort: boolean
}

export const EVENTS = {
  reboot: (deps) => reboot(deps, deps.hosts.slice(0, 1), shutDown),
  'reboot-all': (deps) => reboot(deps, deps.hosts, shutDown),
  'power-cut': (deps) => reboot(deps, deps.hosts.slice(0, 1), (host) => host.powerOff()),
  'power-cut-all': (deps) => reboot(deps, deps.hosts, (host) => host.powerOff()),

  async 'new-address'({ site, hosts: [host] }) {
    host.address = site.newAddress()
    host.connect()
    await delay(5_000)
  },

  async 'boot-with-new-address'(deps) {
    deps.hosts[0].address = deps.site.newAddress()
    await reboot(deps, deps.hosts.slice(0, 1), (host) => host.powerOff())
  },

  async starvation({ hosts: [host], random }) {
    const loop = `timeout ${STARVED_SECONDS} sh -c 'while :; do :; done'`
    host.launch(`for _ in $(seq ${LOOPS_PER_CORE * availableParallelism()}); do ${loop} & done`)
    if (random() < 0.5) await killEngines(host)
    await delay(STARVED_SECONDS * 1_000)
  },

  async installation({ site, clients, hosts }) {
    for (const host of hosts) {
      await site.install(host, null)
      await killEngines(host)
      await untilAgreed(site, clients)
      await site.install(host, 'current')
    }
    await hosts[0].run('rdb restart --all')
  },

  async 'lost-host'(deps) {
    const { site, hosts } = deps
    const [lost, ...others] = hosts
    await Promise.all(hosts.map((host) => host.powerOff()))
    for (const host of others) await boot(deps, host)
    for (const host of others) await untilMissed(site, host, site.names.get(lost) ?? '')
    const left = others.map(({ index }) => index)
    await deps.clients.untilWritten(left, performance.now(), PATIENCE_MS)
    await replaceDisk(site, lost)
    await site.join(lost, others[0])
    await lost.run(`rdb db:follow ${DATABASE}`)
  },

  async restore({ site, clients, hosts: [host] }) {
    await host.run('rdb backup ../backup.tar')
    await clients.untilWritten(HOSTS, performance.now(), PATIENCE_MS)
    await host.powerOff()
    await replaceDisk(site, host)
    await host.run('rdb restore ../backup.tar && rm ../backup.tar')
    site.startNode(host)
  },

  rotation,

  /** Follows docs/UPGRADING.md. A sequence that begins with this event starts on the release. */
  async upgrade({ site, clients, hosts }) {
    const primary = await checkViews(site, hosts[0])
    const rank = (host: Host): number => Number(site.names.get(host) === primary)
    for (const host of hosts.toSorted((a, b) => rank(a) - rank(b))) {
      await host.run('rdb stop')
      await site.install(host, 'current')
      site.startNode(host)
      await untilAgreed(site, clients)
    }
  },
} satisfies Record<string, (deps: EventDeps) => Promise<void>>

export type EventName = keyof typeof EVENTS

/** Only after these events may the mesh need a command. */
export const NEEDING_ADVICE: ReadonlySet<EventName> = new Set(['lost-host', 'restore'])

async function reboot(
  deps: EventDeps,
  hosts: readonly Host[],
  turnOff: (host: Host) => Promise<void>,
): Promise<void> {
  const { site, random, isShort } = deps
  if (random() < 0.5) await Promise.all(hosts.map(turnOff))
  else for (const host of hosts) await turnOff(host)
  const order = random() < 0.5 ? hosts : hosts.toReversed()
  for (const host of order) {
    const isLast = host === order.at(-1)
    await delay(isLast && !isShort && random() < 0.25 ? LONG_PAUSE_MS : random() * 6_000)
    if (isLast)
      for (const other of site.hosts.filter((other) => other !== host))
        await eventually('three voters', () => checkVoters(site, other), PATIENCE_MS)
    await boot(deps, host)
  }
}

async function shutDown(host: Host): Promise<void> {
  await host.run('rdb stop')
  await host.powerOff()
}

/** Every second boot starts the node before the host has its address. */
async function boot({ site, random }: EventDeps, host: Host): Promise<void> {
  await site.powerOn(host)
  const isLate = random() < 0.5
  if (!isLate) host.connect()
  site.startNode(host)
  if (!isLate) return
  await delay(2_000 + random() * 8_000)
  host.connect()
}

async function replaceDisk(site: Site, host: Host): Promise<void> {
  rmSync(host.home, { recursive: true })
  host.address = site.newAddress()
  await site.powerOn(host)
  host.connect()
}

async function killEngines(host: Host): Promise<void> {
  const runtime = readFileSync(join(host.home, '.reedbase/node.json'), 'utf8')
  const { pid } = JSON.parse(runtime) as { readonly pid: number }
  await host.run(`xargs -r kill -9 < /proc/${pid}/task/${pid}/children`)
}

/** Waits until a host lists the member as failed, and `rdb doctor` names it. */
async function untilMissed(site: Site, host: Host, name: string): Promise<void> {
  const isMissed = async (): Promise<void> => {
    const members = await site.ask<MemberView[]>(host, { method: 'members' })
    const state = members.find(({ record }) => record.name === name)?.state
    if (state !== 'failed') throw new Error(`its state is ${state}`)
    if (!(await findingsAt(host)).some(({ text }) => text.includes(name)))
      throw new Error('rdb doctor does not name it')
  }
  await eventually(`host ${host.index} to miss ${name}`, isMissed, PATIENCE_MS)
}
