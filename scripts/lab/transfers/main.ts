/** `npm run lab -- transfers`: transactions across databases under SIGKILL. See docs/LAB.md. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { createRandom, type Random, randomInteger, shuffle } from '../../../src/base/core/random.ts'
import { collect } from '../../../test/support/collect.ts'
import { postgresBin, type TestServer } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { median, worst } from '../figures.ts'
import { LabError } from '../lab-error.ts'
import type { LabNode } from '../lab-node.ts'
import { ACCOUNTS, Bank, DATABASES, OPENING_BALANCE, rowsOf, until } from './bank.ts'

const usage = `npm run lab -- transfers [flags]

Moves money between two PostgreSQL servers and DuckDB, through three nodes, while nodes, engine processes and servers get SIGKILL. Needs: apt-get install -y postgresql

  --seconds S   how long (default 300)
  --short       two kills, and no verdict on a time
  --seed N      the choice of transfers and kills (default 1)
  --check       exit with 1 if money is lost, a transfer is split, or recovery takes over 2 s`

const CLIENTS = 6
const RECOVERY_MS_MAX = 2_000

interface Transfer {
  readonly databases: readonly string[]
  outcome: 'committed' | 'failed' | 'unknown'
}

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      seconds: { type: 'string', default: '300' },
      seed: { type: 'string', default: '1' },
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
    },
  })
  if (!/^\d+$/.test(values.seconds + values.seed))
    throw new LabError('--seconds and --seed take whole numbers')
  if (postgresBin === null) throw new LabError('PostgreSQL is not installed')
  const random = createRandom(Number(values.seed))
  const bank = await Bank.open()
  const transfers: Transfer[] = []
  const stop = new AbortController()
  const clients = Array.from({ length: CLIENTS }, (_, at) =>
    runClient(bank.nodes[at % bank.nodes.length] as LabNode, transfers, random, stop.signal),
  )
  let faults = ['the lab did not end']
  try {
    const untilMs = performance.now() + 1000 * Number(values.seconds)
    const recoveriesMs: number[] = []
    let kills = 0
    for (; values.short ? kills < 2 : performance.now() < untilMs; kills++) {
      const committed = (): number =>
        transfers.filter(({ outcome }) => outcome === 'committed').length
      const wanted = committed() + 20 + randomInteger(random, 40)
      await until('further transfers', () => Promise.resolve(committed() >= wanted))
      recoveriesMs.push(...(await killAndRestart(bank, random)))
    }
    stop.abort()
    await Promise.all(clients)
    await until('recovery', async () => (await preparedIn(bank.servers)).length === 0)
    faults = await audit(bank, transfers)
    if (!values.short && worst(recoveriesMs) > RECOVERY_MS_MAX)
      faults.push('a recovery took over 2 s')
    const counts = Map.groupBy(transfers, ({ outcome }) => outcome)
    const figures = {
      kills,
      ...Object.fromEntries([...counts].map(([outcome, { length }]) => [outcome, length])),
      'kills that left parts prepared': recoveriesMs.length,
      'recovery after the return, median ms': Math.round(median([...recoveriesMs])),
      'recovery after the return, worst ms': Math.round(worst(recoveriesMs)),
      'recoveries over 2 s': recoveriesMs.filter((ms) => ms > RECOVERY_MS_MAX).length,
      faults: faults.length,
    }
    for (const [name, value] of Object.entries(figures))
      process.stdout.write(`${name.padEnd(40)}${value}\n`)
    for (const fault of faults.slice(0, 20)) process.stdout.write(`FAULT: ${fault}\n`)
    return values.check && faults.length > 0 ? 1 : 0
  } finally {
    stop.abort()
    await bank.close(faults.length > 0)
    if (faults.length > 0) process.stderr.write(`The logs are in ${bank.folder}\n`)
  }
}

async function runClient(
  node: LabNode,
  transfers: Transfer[],
  random: Random,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const client = node.running
    if (client === null) {
      await delay(50)
      continue
    }
    // The order of the statements is fixed, because each deadlock would stop a client for seconds.
    const databases = shuffle(random, [...DATABASES])
      .slice(0, random() < 0.8 ? 2 : 3)
      .sort()
    const transfer: Transfer = { databases, outcome: 'unknown' }
    const id = transfers.push(transfer) - 1
    const amount = randomInteger(random, 19) - 9
    try {
      await client.transaction(databases, async (transaction) => {
        for (const [index, database] of databases.entries()) {
          const change = index === 0 ? -amount * (databases.length - 1) : amount
          const account = 1 + randomInteger(random, ACCOUNTS)
          await transaction
            .query(`UPDATE accounts SET amount = amount + ${change} WHERE id = ${account}`, {
              database,
            })
            .then(collect)
          await transaction.query(`INSERT INTO entries VALUES (${id})`, { database }).then(collect)
        }
      })
      transfer.outcome = 'committed'
    } catch (error) {
      if ((error as { code?: string }).code !== 'ERR_QUERY_AMBIGUOUS') transfer.outcome = 'failed'
      await delay(50)
    }
  }
}

/**
 * Returns the time from the return of the last process until recovery has ended, if it had work.
 */
async function killAndRestart(bank: Bank, random: Random): Promise<number[]> {
  const victims = shuffle(random, [...bank.nodes, ...bank.servers]).slice(0, random() < 0.7 ? 1 : 2)
  const nodes = bank.nodes.filter((node) => victims.includes(node))
  const servers = bank.servers.filter((server) => victims.includes(server))
  const running = bank.servers.filter((server) => !servers.includes(server))
  // Most kills wait for a prepare, so that they hit a commit.
  if (random() < 0.8)
    await until('a prepare', async () => (await preparedIn(bank.servers)).length > 0)
  await Promise.all([
    ...nodes.map((node) => node.kill(node.name !== 'vault' || random() < 0.7)),
    ...servers.map((server) => bank.killServer(server)),
  ])
  const killedMs = Date.now()
  const hadWork = (await preparedIn(running, killedMs)).length > 0
  await delay(random() * 1_000)
  await Promise.all([
    ...nodes.map((node) => node.client()),
    ...servers.map((server) => server.start()),
  ])
  const returnedMs = Date.now()
  const isLeft = (await preparedIn(bank.servers, returnedMs)).length > 0
  await until('recovery', async () => (await preparedIn(bank.servers, returnedMs)).length === 0)
  return hadWork || isLeft ? [isLeft ? Date.now() - returnedMs : 0] : []
}

/** Asks the servers themselves for the transactions that were prepared before a time. */
async function preparedIn(
  servers: readonly TestServer[],
  beforeMs = Date.now(),
): Promise<unknown[]> {
  const lists = servers.map(async (server): Promise<unknown[]> => {
    const client = new pg.Client(server.url())
    await client.connect()
    const sql = `SELECT gid FROM pg_prepared_xacts WHERE prepared < to_timestamp(${beforeMs / 1000})`
    return (await client.query<{ gid: string }>(sql).finally(() => client.end())).rows
  })
  return (await Promise.all(lists)).flat()
}

async function audit(bank: Bank, transfers: readonly Transfer[]): Promise<string[]> {
  const entered = new Map<string, Set<number>>()
  let sum = 0
  for (const [index, database] of DATABASES.entries()) {
    const client = await (bank.nodes[index] as LabNode).client()
    await until(database, async () => (await rowsOf(client, database, 'SELECT 1')).length > 0)
    sum += Number((await rowsOf(client, database, 'SELECT sum(amount) FROM accounts'))[0]?.[0])
    const rows = await rowsOf(client, database, 'SELECT transfer FROM entries')
    entered.set(database, new Set(rows.flat().map(Number)))
  }
  const expected = DATABASES.length * ACCOUNTS * OPENING_BALANCE
  const faults = transfers.flatMap(({ databases, outcome }, id) => {
    const kept = databases.filter((database) => entered.get(database)?.has(id))
    const isRight =
      (kept.length === 0 && outcome !== 'committed') ||
      (kept.length === databases.length && outcome !== 'failed')
    return isRight
      ? []
      : [`transfer ${id} in ${databases.join()} is ${outcome}, and kept in [${kept.join()}]`]
  })
  for (const node of bank.nodes) if (node.hasCrashed) faults.push(`${node.name} has crashed`)
  return sum === expected ? faults : [`the sum is ${sum}, not ${expected}`, ...faults]
}
