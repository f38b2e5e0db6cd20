/** The faults of the scenario `sick`. Each returns what an operator does to end it. */
import { closeSync, openSync, readSync, renameSync, rmSync, statSync, writeSync } from 'node:fs'
import pg from 'pg'
import { createFile, eventually } from '../copies/site.ts'
import { LabError } from '../lab-error.ts'
import { SCHEMA } from './clients.ts'
import type { ShimMode } from './disk-shim.ts'
import { FAULTS, type Heal } from './faults.ts'
import { POSTGRES_PORT, type Site } from './site.ts'
import { DATABASE, HOSTS } from './voting-hosts.ts'

const CHANGED_BYTES = 8
const STATEMENT_TIMEOUT_MS = 60_000
const OTHER_DATABASE = `${SCHEMA}; CREATE TABLE ballast (n UBIGINT)`
const EMPTY_DATABASE = 'SELECT 1'

export interface Target {
  readonly site: Site
  readonly host: number
  /** The synchronous follower if `host` is the primary; otherwise the primary. */
  readonly other: number
  /** The place of changed bytes, as a share of the file's size. */
  readonly offsetRatio: number
}

export interface SickFault {
  readonly begin: (target: Target) => Heal | Promise<Heal>
  /** The fault lasts at least this long. */
  readonly forMs?: number
  /** No write can succeed while the fault lasts. */
  readonly isOutage?: true
  /** Only a client misbehaves, so the primary and its synchronous follower must stay. */
  readonly keepsRoles?: true
  readonly needsShim?: true
}

export const SICK_FAULTS = {
  'changed-bytes': { begin: (target) => changeBytes(target, '') },
  'changed-wal': { begin: (target) => changeBytes(target, '.wal') },
  'deleted-file': {
    begin: async ({ site, host }) => {
      rmSync(await site.fileOf(host))
      return noRepair
    },
  },
  'replaced-file': {
    begin: async ({ site, host }) => {
      const path = await createSpare(site, host, OTHER_DATABASE)
      renameSync(path, await site.fileOf(host))
      return noRepair
    },
  },
  'full-disk': { begin: ({ site, host }) => FAULTS['full-disk'](site, host) },
  'read-only-disk': { needsShim: true, begin: (target) => setMode(target, 'read-only') },
  'failing-disk': { needsShim: true, begin: (target) => setMode(target, 'failing') },
  'failing-sync': { needsShim: true, begin: (target) => setMode(target, 'failing-sync') },
  'no-engine': {
    needsShim: true,
    begin: async (target) => {
      const heal = setMode(target, 'no-process')
      await target.site.node(target.host).kill(false)
      return heal
    },
  },
  ddl: { forMs: 7_000, keepsRoles: true, begin: changeSchemaBesideTransaction },
  'returns-empty': { begin: (target) => restartWith(target, EMPTY_DATABASE, []) },
  'returns-other': { begin: (target) => restartWith(target, OTHER_DATABASE, []) },
  'returns-alone': {
    forMs: 7_000,
    isOutage: true,
    begin: (target) => restartWith(target, OTHER_DATABASE, [target.other]),
  },
  cut: { forMs: 9_000, begin: ({ site, host }) => FAULTS.cut(site, host) },
  'cut-all': {
    forMs: 9_000,
    isOutage: true,
    begin: ({ site: { network } }) => {
      network.cutPaths(HOSTS.flatMap((from) => HOSTS.map((to) => [from, to] as const)))
      return () => network.cut([])
    },
  },
  'kill-all': {
    forMs: 0,
    isOutage: true,
    begin: async ({ site }) => {
      await site.stop()
      return () => Promise.all(HOSTS.map((host) => site.node(host).client()))
    },
  },
} as const satisfies Record<string, SickFault>

export type SickFaultName = keyof typeof SICK_FAULTS

export function isSickFault(name: string): name is SickFaultName {
  return Object.hasOwn(SICK_FAULTS, name)
}

/** The nodes must repair a file by themselves. */
function noRepair(): void {}

async function changeBytes({ site, host, offsetRatio }: Target, ending: string): Promise<Heal> {
  // A checkpoint removes the WAL for a moment.
  await eventually('a file to damage', async () => {
    const path = (await site.fileOf(host)) + ending
    const offset = Math.floor((statSync(path).size - CHANGED_BYTES) * offsetRatio)
    if (offset < 0) throw new Error(`${path} is empty`)
    const bytes = new Uint8Array(CHANGED_BYTES)
    const file = openSync(path, 'r+')
    try {
      readSync(file, bytes, 0, CHANGED_BYTES, offset)
      const inverted = bytes.map((byte) => ~byte)
      writeSync(file, inverted, 0, CHANGED_BYTES, offset)
    } finally {
      closeSync(file)
    }
  })
  return noRepair
}

function setMode({ site: { shim }, host }: Target, mode: ShimMode): Heal {
  if (shim === null) throw new LabError('this fault needs a C compiler')
  shim.set(host, mode)
  return () => shim.set(host, 'healthy')
}

/** Creates a database on the disk of a host, and returns its path. */
async function createSpare(site: Site, host: number, sql: string): Promise<string> {
  const path = `${site.diskOf(host)}/spare.duckdb`
  await createFile(path, sql)
  return path
}

/** Restarts a node with another database in its file. The hosts `down` stay down meanwhile. */
async function restartWith(
  { site, host }: Target,
  sql: string,
  down: readonly number[],
): Promise<Heal> {
  const spare = await createSpare(site, host, sql)
  const file = await site.fileOf(host)
  await Promise.all([host, ...down].map((one) => site.node(one).kill(true)))
  rmSync(`${file}.wal`, { force: true })
  renameSync(spare, file)
  await site.node(host).client()
  return () => Promise.all(down.map((one) => site.node(one).client()))
}

/** Leaves an UPDATE uncommitted, and changes the schema on a second connection. */
async function changeSchemaBesideTransaction({ site, host }: Target): Promise<Heal> {
  const [holder, changer] = await Promise.all([connect(site, host), connect(site, host)])
  await holder.query('BEGIN')
  await holder.query('UPDATE held SET n = n + 1')
  // The change may wait or fail, and the node may end the transaction.
  const change = Promise.allSettled([changer.query('CREATE OR REPLACE TABLE changed (n INTEGER)')])
  return async () => {
    await Promise.allSettled([holder.query('COMMIT')])
    await change
    await Promise.all([holder.end(), changer.end()])
  }
}

async function connect(site: Site, host: number): Promise<pg.Client> {
  const connection = new pg.Client({
    ...{ host: site.socketsOf(host), port: POSTGRES_PORT, database: DATABASE, user: 'lab' },
    ...{ query_timeout: STATEMENT_TIMEOUT_MS, connectionTimeoutMillis: STATEMENT_TIMEOUT_MS },
  })
  // The next statement fails, too.
  connection.on('error', () => undefined)
  await connection.connect()
  return connection
}
