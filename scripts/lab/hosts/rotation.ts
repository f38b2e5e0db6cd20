/** Rotates the cluster key as the guide says. No client and no log may notice it. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { errorMessage } from '../../../src/base/errors.ts'
import { LabError } from '../lab-error.ts'
import type { Clients } from '../takeover/clients.ts'
import { describeCall } from '../takeover/judge.ts'
import { POSTGRES_PORT } from '../takeover/site.ts'
import { DATABASE } from '../takeover/voting-hosts.ts'
import type { Host } from './host.ts'
import type { Site } from './site.ts'

/** Outlasts the ten minutes that a peer has to show a current key. */
const WATCH_MS = { whole: 630_000, short: 20_000 } as const
/** The hosts share one machine with whatever else it runs. */
const OF_THE_MACHINE =
  /^overloaded|^slow query|^Reads take much longer|^alert \w+: .*(?:CPU|memory|disk)/

interface RotationDeps {
  readonly site: Site
  readonly clients: Clients
  readonly hosts: readonly [Host, ...Host[]]
  readonly isShort: boolean
}

const fileOf = (host: Host, name: string): string =>
  readFileSync(join(host.home, '.reedbase', name), 'utf8')

/** @throws LabError on an error at a client, a lost lock, or a warning, as that of a takeover */
export async function rotation({ site, clients, hosts, isShort }: RotationDeps): Promise<void> {
  const [sinceMs, since] = [performance.now(), new Date().toISOString()]
  const holders = hosts.map(
    ({ index }) =>
      new pg.Client({
        host: site.socketsOf(index),
        port: POSTGRES_PORT,
        database: DATABASE,
        user: 'lab',
      }),
  )
  const problems: string[] = []
  try {
    for (const [key, holder] of holders.entries()) {
      await holder.on('error', (error) => problems.push(error.message)).connect()
      await holder.query(`SELECT pg_advisory_lock(${key})`)
    }
    await hosts[0].run('rdb keys:generate && rdb keys:install')
    const [old, next] = fileOf(hosts[0], 'keyring').match(/\w{16}$/gm) ?? []
    await hosts[0].run(`rdb keys:use ${next} && rdb keys:remove ${old}`)
    await delay(isShort ? WATCH_MS.short : WATCH_MS.whole)
    for (const [key, holder] of holders.entries()) {
      const { rows } = await holder.query<{ held: boolean }>(
        `SELECT pg_advisory_unlock(${key}) held`,
      )
      if (rows[0]?.held !== true) problems.push(`the lock ${key} is lost`)
    }
  } catch (error) {
    problems.push(errorMessage(error))
  } finally {
    await Promise.all(holders.map((holder) => holder.end()))
  }
  for (const call of clients.calls)
    // Two transactions may change the same register.
    if (
      call.calledAt > sinceMs &&
      call.error !== null &&
      !call.error.startsWith('40001 could not serialize')
    )
      problems.push(`${describeCall(call)} has failed: ${call.error}`)
  for (const host of hosts)
    for (const line of fileOf(host, 'node.log').match(/^\{"level":"(?:warn|error)".*\}$/gm) ?? []) {
      const { time, msg } = JSON.parse(line) as { time: string; msg: string }
      if (time > since && !OF_THE_MACHINE.test(msg))
        problems.push(`host ${host.index}, ${time}: ${msg}`)
    }
  if (problems.length > 0) throw new LabError(problems.slice(0, 10).join('\n'))
}
