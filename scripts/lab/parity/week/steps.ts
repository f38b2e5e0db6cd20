/** What the operator does in the week. A step throws if its effect does not come about. */
import { setTimeout as delay } from 'node:timers/promises'
import { until } from '../../../../test/support/processes/nodes.ts'
import { type ServerName, serverNames } from '../../postgres/deployment.ts'
import { type Application, CONNECTION_LIFETIME_MS } from './application.ts'
import type { Side } from './judge.ts'
import { NODE_NAMES, type Nodes } from './nodes.ts'
import type { Servers } from './servers.ts'

export const EFFECT_TIMEOUT_MS = 20_000
const LAG_MS = 1500

export interface Week extends Readonly<Record<Side, Application>> {
  readonly servers: Servers
  readonly nodes: Nodes
  readonly oldBin: string
  readonly newBin: string
}

export type Action = (week: Week) => Promise<void>

export const STEPS: ReadonlyArray<readonly [string, Action]> = [
  ['change nothing', checkReplicas],
  ['add a replica', addReplica],
  ['remove a replica', removeReplica],
  ['rotate passwords', rotatePasswords],
  ['rotate certificates', rotateCertificates],
  ['switch over', switchOver],
  ...NODE_NAMES.map((name): [string, Action] => [
    `replace ${name}`,
    ({ nodes }) => nodes.replace(name),
  ]),
  ['upgrade the primary', ({ servers, oldBin, newBin }) => servers.upgrade(oldBin, newBin)],
  ['rebuild the replicas', rebuildReplicas],
]

async function addReplica(week: Week): Promise<void> {
  await week.nodes.changeList(serverNames)
  await checkReplicas(week)
}

/** Keeps the synchronous replica, which the switchover promotes. */
async function removeReplica({ servers, nodes }: Week): Promise<void> {
  const { primary, synchronous } = await servers.cluster.settled()
  await nodes.changeList([primary, synchronous])
  const connections = `SELECT FROM pg_stat_activity WHERE usename IN ('mesh', 'app')`
  for (const name of servers.replicas.filter((replica) => replica !== synchronous)) {
    const isUnused = async (): Promise<boolean> =>
      (await servers.sql(connections, name)).length === 0
    await until(`the nodes to leave ${name}`, isUnused, EFFECT_TIMEOUT_MS)
  }
}

async function rotatePasswords(week: Week): Promise<void> {
  const { servers, direct, relayed } = week
  await servers.changePassword('mesh')
  // A role has one password, so a login at that very moment would fail on either side by chance.
  await relayed.hold(() => direct.hold(() => servers.changePassword('app')))
  await checkNewConnections(week)
}

/** Clients trust both authorities while the servers change over. */
async function rotateCertificates(week: Week): Promise<void> {
  const { secrets } = week.servers
  const certificates = await secrets.issue('second')
  await secrets.trust([...secrets.authorities, certificates.authority])
  await delay(CONNECTION_LIFETIME_MS)
  await secrets.install(certificates)
  for (const name of serverNames) await week.servers.sql('SELECT pg_reload_conf()', name)
  await delay(CONNECTION_LIFETIME_MS)
  await secrets.trust([certificates.authority])
  await checkNewConnections(week)
}

async function switchOver(week: Week): Promise<void> {
  await week.servers.switchOver()
  await checkReplicas(week)
}

async function rebuildReplicas(week: Week): Promise<void> {
  await week.servers.rebuildReplicas()
  await checkReplicas(week)
}

function listedReplicas({ servers, nodes }: Week): ServerName[] {
  return servers.replicas.filter((name) => nodes.listed.includes(name))
}

/** Ends the nodes' own connections to the replicas, which would outlive any rotation. */
async function checkNewConnections(week: Week): Promise<void> {
  const { servers } = week
  const own = `FROM pg_stat_activity WHERE usename = 'mesh'`
  for (const name of listedReplicas(week)) {
    await servers.sql(`SELECT pg_terminate_backend(pid, ${EFFECT_TIMEOUT_MS}) ${own}`, name)
    const areBack = async (): Promise<boolean> =>
      (await servers.sql(`SELECT ${own}`, name)).length >= NODE_NAMES.length
    await until(`new connections to ${name}`, areBack, EFFECT_TIMEOUT_MS)
    await untilRead(week, name)
  }
}

/** Waits for reads at each replica. Then makes them lag, so that a misplaced read is stale. */
async function checkReplicas(week: Week): Promise<void> {
  const replicas = listedReplicas(week)
  await Promise.all(replicas.map((name) => untilRead(week, name)))
  for (const name of replicas) await week.servers.sql('SELECT pg_wal_replay_pause()', name)
  await delay(LAG_MS)
  for (const name of replicas) await week.servers.sql('SELECT pg_wal_replay_resume()', name)
}

async function untilRead({ servers, relayed }: Week, name: ServerName): Promise<void> {
  const sinceMs = performance.now()
  const port = servers.cluster.portOf(name)
  const hasRead = (): boolean =>
    relayed.since(sinceMs).some((event) => event.type === 'read' && event.port === port)
  await until(`a read at ${name}`, hasRead, EFFECT_TIMEOUT_MS)
}
