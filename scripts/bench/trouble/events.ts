/** The events: troubles at one copy, and crowds of clients. */
import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { until } from '../../../test/support/processes/nodes.ts'
import { pause } from '../spike/interrupt.ts'
import type { Engine } from '../spike/site.ts'
import { addressOf, type Clients } from './clients.ts'
import { damage, largeFilesIn, slowDisk } from './disk.ts'
import { freeze, freezeChildren } from './processes.ts'
import { COPIES, type CopyName, PASSWORD, ROLE, serverOf, type Site } from './site.ts'

const LONG_QUERIES = 4
/** The time in which reads leave a busy copy, before the copy that takes them fails too. */
const LEAVE_MS = 3_000
/** A quota cannot be less than 1 ms in each period. */
export const CORES_MIN = 0.1
/** A read of the default size covers 80 pages of 8 KiB, so two in five reads fail. */
const POSTGRES_DAMAGE_BYTES = 200 * 8_192
const DUCKDB_DAMAGE_BYTES = 1_000_000
/** Enough for all ways at a healthy copy. */
const ROLE_CONNECTIONS = 64

export interface Scene {
  readonly site: Site
  readonly clients: Clients
  /** The quota of each server. */
  readonly cores: number
}

/** Starts a trouble, and puts the steps that end it on `undo`. */
type Begin = (scene: Scene, undo: AsyncDisposableStack) => Promise<void> | void

/** All ways meet a trouble at the same time. */
export interface Trouble extends Partial<Record<Engine, Begin>> {
  readonly about: string
  /** The spare copy fails too, so the reads belong at the primary. */
  readonly needsPrimary?: true
  /** The replicas are well, so no read has to move. */
  readonly isAtPrimary?: true
}

/** The ways meet a crowd in turn, and only on PostgreSQL. */
export interface Crowd {
  readonly about: string
  /** The rate, as a multiple of what one server can answer. */
  readonly load: number
  /** The size of a read, as a multiple of the usual size. */
  readonly size: number
}

export const EVENTS = {
  busy: { about: 'four long queries fill the server', postgres: runLongQueries },
  limit: {
    about: "the server's CPU limit falls to a third",
    postgres: ({ site, cores }, undo) => {
      const { host } = serverOf(site, 'sick')
      undo.defer(() => host.limit(cores))
      host.limit(Math.max(CORES_MIN, cores / 3))
    },
  },
  disk: {
    about: 'the page cache is lost, and the disk gives 100 reads and 4 MB a second',
    postgres: ({ site }, undo) => {
      const { pid, data } = serverOf(site, 'sick')
      return slowDisk(pid, join(data, 'base'), undo)
    },
    duckdb: ({ site }, undo) => slowDisk(nodePid(site, 'sick'), copyFolder(site), undo),
  },
  frozen: {
    about: 'the server or the engine process stops answering',
    postgres: ({ site }, undo) => freeze(serverOf(site, 'sick').pid, undo),
    duckdb: ({ site }, undo) => freezeChildren(nodePid(site, 'sick'), undo),
  },
  lock: { about: 'the replica replays a table lock, and its commit late', postgres: holdLock },
  full: {
    about: 'the clients log in with a new role, whose connections other programs hold',
    postgres: takeConnections,
  },
  lost: { about: "the table's file is gone", postgres: loseFile },
  damaged: {
    about: "some pages of the table's file are overwritten",
    postgres: async (scene, undo) => {
      undo.defer(await damage(await tableFile(scene), POSTGRES_DAMAGE_BYTES))
    },
    // A follower must repair its file itself.
    duckdb: async ({ site }) => {
      for (const path of await largeFilesIn(copyFolder(site)))
        await damage(path, DUCKDB_DAMAGE_BYTES)
    },
  },
  lag: {
    about: 'the server is busy, and then the spare replica stops replaying',
    needsPrimary: true,
    postgres: async (scene, undo) => {
      runLongQueries(scene, undo)
      await pause(LEAVE_MS)
      await pauseReplay(scene.clients.admin('spare'), undo)
    },
  },
  surge: { about: 'clients ask for 1.6 times what one server can give', load: 1.6, size: 1 },
  short: { about: 'the same surge, with reads of a twelfth of the rows', load: 1.6, size: 1 / 12 },
  flood: { about: 'clients ask for 1.3 times what all three can give', load: 3.9, size: 1 },
  crowded: {
    about: 'four long queries fill the primary',
    isAtPrimary: true,
    postgres: (scene, undo) => runLongQueries(scene, undo, 'primary'),
  },
  silent: {
    about: "the primary's server or engine process stops answering",
    isAtPrimary: true,
    postgres: ({ site }, undo) => freeze(serverOf(site, 'primary').pid, undo),
    duckdb: ({ site }, undo) => freezeChildren(nodePid(site, 'primary'), undo),
  },
  // This event comes last, because the spare node is on probation for 30 s afterwards.
  far: {
    about: 'the server is busy, and then the spare replica and its node stop answering',
    needsPrimary: true,
    postgres: async (scene, undo) => {
      runLongQueries(scene, undo)
      await pause(LEAVE_MS)
      freeze(serverOf(scene.site, 'spare').pid, undo)
      freeze(nodePid(scene.site, 'spare'), undo)
    },
  },
} as const satisfies Record<string, Trouble | Crowd>

export type EventName = keyof typeof EVENTS

export function isCrowd(event: Trouble | Crowd): event is Crowd {
  return 'load' in event
}

export function happensOn(engine: Engine, name: EventName): boolean {
  return engine === 'postgres' || engine in EVENTS[name]
}

/** Whether an idle replica is well during the event, and should take the reads that move. */
export function hasSpare(name: EventName): boolean {
  const event: Trouble | Crowd = EVENTS[name]
  return !isCrowd(event) && event.needsPrimary !== true && event.isAtPrimary !== true
}

function runLongQueries(
  { clients }: Scene,
  undo: AsyncDisposableStack,
  at: CopyName = 'sick',
): void {
  const admin = clients.admin(at)
  const sql = 'DO $$ BEGIN LOOP END LOOP; END $$'
  const errors: pg.DatabaseError[] = []
  for (let count = 0; count < LONG_QUERIES; count++)
    admin.query(sql).catch((error: pg.DatabaseError) => errors.push(error))
  undo.defer(async () => {
    await until('the long queries to end', async () => {
      await admin.query('SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = $1', [
        sql,
      ])
      return errors.length === LONG_QUERIES
    })
    const unexpected = errors.find(({ code }) => code !== '57014')
    if (unexpected !== undefined) throw unexpected
  })
}

async function holdLock({ clients }: Scene, undo: AsyncDisposableStack): Promise<void> {
  const [primary, sick] = [clients.admin('primary'), clients.admin('sick')]
  const locks = `SELECT FROM pg_locks
    WHERE relation = 'sales'::regclass AND mode = 'AccessExclusiveLock' AND granted`
  const locker = await primary.connect()
  try {
    await locker.query('BEGIN; LOCK TABLE sales')
    // The commit of another session sends the lock to the replicas.
    await primary.query('INSERT INTO events VALUES (1)')
    await until('the replica to take the lock', async () => (await sick.query(locks)).rowCount)
    await pauseReplay(sick, undo)
    await locker.query('COMMIT')
  } finally {
    locker.release(true)
  }
}

async function pauseReplay(replica: pg.Pool, undo: AsyncDisposableStack): Promise<void> {
  undo.defer(async () => void (await replica.query('SELECT pg_wal_replay_resume()')))
  await replica.query('SELECT pg_wal_replay_pause()')
}

/**
 * The clients change to a new role, since pooled connections would hide a full server. The role's
 * own limit is used up: a node could get below `max_connections` by closing its idle connections.
 */
async function takeConnections(
  { site, clients }: Scene,
  undo: AsyncDisposableStack,
): Promise<void> {
  const role = 'newcomer'
  await clients
    .admin('primary')
    .query(`CREATE ROLE ${role} LOGIN PASSWORD '${PASSWORD}' CONNECTION LIMIT ${ROLE_CONNECTIONS}`)
  const find = 'SELECT FROM pg_roles WHERE rolname = $1'
  for (const copy of COPIES)
    await until(
      'the new role',
      async () => (await clients.admin(copy).query(find, [role])).rowCount,
    )
  for (let count = 0; count < ROLE_CONNECTIONS; count++) {
    const client = new pg.Client(addressOf(role, serverOf(site, 'sick').port))
    await client.connect()
    undo.defer(() => client.end())
  }
  clients.role = role
  undo.defer(() => void (clients.role = ROLE))
}

async function loseFile(scene: Scene, undo: AsyncDisposableStack): Promise<void> {
  const path = await tableFile(scene)
  await rename(path, `${path}.lost`)
  undo.defer(() => rename(`${path}.lost`, path))
  // Sessions keep the file open until the table's entry in the catalog changes.
  await scene.clients.admin('primary').query('ALTER TABLE sales SET (fillfactor = 100)')
}

async function tableFile({ site, clients }: Scene): Promise<string> {
  const { rows } = await clients
    .admin('sick')
    .query<{ path: string }>("SELECT pg_relation_filepath('sales') AS path")
  return join(serverOf(site, 'sick').data, rows[0]?.path ?? '')
}

function copyFolder({ nodes }: Site): string {
  return join(nodes.sick.node.dataDir, 'copies')
}

function nodePid({ nodes }: Site, copy: CopyName): number {
  return nodes[copy].node.child.pid as number
}
