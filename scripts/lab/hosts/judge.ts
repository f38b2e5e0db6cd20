/** Decides whether the mesh is whole, and follows the advice of `rdb doctor` where allowed. */
import type { Finding } from '../../../src/cli/commands/doctor/finding.ts'
import type { GroupView } from '../../../src/coordination/views.ts'
import type { NodesView } from '../../../src/databases/views.ts'
import type { MemberView } from '../../../src/mesh/membership/views.ts'
import { eventually } from '../copies/site.ts'
import type { Clients } from '../takeover/clients.ts'
import {
  describeCall,
  KEPT_SQL,
  lostWrites,
  strayWrites,
  unorderedRegisters,
} from '../takeover/judge.ts'
import { DATABASE, HOSTS } from '../takeover/voting-hosts.ts'
import type { Host } from './host.ts'
import { PATIENCE_MS, type Site } from './site.ts'

const ADVICE_ROUNDS = 4
const BEFORE_ADVICE_MS = 25_000
/** A command that repairs something, with its flags and the names that this lab uses. */
const repairCommand = new RegExp(
  `(?:On (db\\d+): )?(rdb (?:members:force-leave|coordination:(?!status)[a-z-]+|db:follow|db:promote)(?: (?:--[a-z-]+|\\d+|db\\d+|${DATABASE}))*)`,
)

/** Waits until all hosts have the same members, voters and primary, and take writes. */
export async function untilAgreed(
  site: Site,
  clients: Clients,
  withinMs = PATIENCE_MS,
): Promise<void> {
  const agree = async (): Promise<void> => {
    const primaries = await Promise.all(site.hosts.map((host) => checkViews(site, host)))
    if (new Set(primaries).size > 1) throw new Error(`the primaries are ${primaries.join()}`)
  }
  await eventually('the hosts to agree', agree, withinMs)
  await clients.untilWritten(HOSTS, performance.now(), withinMs)
}

/** Also waits until `rdb doctor` passes everywhere. @throws LabError */
export async function untilWhole(
  site: Site,
  clients: Clients,
  withinMs = PATIENCE_MS,
): Promise<void> {
  await untilAgreed(site, clients, withinMs)
  for (const host of site.hosts) {
    const passes = async (): Promise<void> => {
      const failure = (await findingsAt(host)).find(({ level }) => level === 'fail')
      if (failure !== undefined) throw new Error(`${failure.text}: ${failure.remedy}`)
    }
    await eventually(`rdb doctor to pass on host ${host.index}`, passes, withinMs)
  }
}

/** Runs the commands that `rdb doctor` names until the mesh is whole, and returns them. */
export async function repair(site: Site, clients: Clients): Promise<string[]> {
  const commands: string[] = []
  for (let round = 0; round < ADVICE_ROUNDS; round++) {
    const [outcome] = await Promise.allSettled([untilWhole(site, clients, BEFORE_ADVICE_MS)])
    if (outcome.status === 'fulfilled') return commands
    for (const host of site.hosts) {
      const advice = (await findingsAt(host)).map(({ remedy }) => remedy).join('\n')
      const [, name, command] = repairCommand.exec(advice) ?? []
      if (command === undefined) continue
      await (site.hosts.find((other) => site.names.get(other) === name) ?? host).run(command)
      commands.push(command)
      break
    }
  }
  await untilWhole(site, clients)
  return commands
}

/** @throws Error unless the host knows all three voters, whether they are up or not */
export async function checkVoters(site: Site, host: Host): Promise<GroupView> {
  const group = await site.ask<GroupView>(host, { method: 'coordination-status' })
  expectNames(
    site,
    `voters on host ${host.index}`,
    group.voters.map(({ name }) => name),
  )
  return group
}

/** Compares what clients were told with each host's own copy. */
export async function judgeHistory(site: Site, { calls }: Clients): Promise<string[]> {
  const violations = unorderedRegisters(calls)
  for (const host of site.hosts) {
    const query = `rdb db:query ${DATABASE} --route local-only --format json "${KEPT_SQL}"`
    await eventually(`the copy of host ${host.index} to have every write`, async () => {
      const rows = JSON.parse(await host.run(query)) as Array<{ id: number; n: number }>
      const kept = new Map(rows.map(({ id, n }) => [id, n]))
      const [lost] = lostWrites(calls, kept)
      if (lost !== undefined) throw new Error(`it lacks ${describeCall(lost)}`)
      violations.push(...strayWrites(calls, kept))
    })
  }
  return violations
}

export async function findingsAt(host: Host): Promise<Finding[]> {
  const { stdout } = await host.attempt('rdb doctor --json')
  const { findings } = JSON.parse(stdout) as { readonly findings: readonly Finding[] }
  return findings.filter(({ level }) => level !== 'ok')
}

/** Returns the name of the primary. @throws Error that names what is wrong in the host's views */
export async function checkViews(site: Site, host: Host): Promise<string> {
  const members = await site.ask<MemberView[]>(host, { method: 'members' })
  const states = members.map(({ record, state }) =>
    state === 'alive' ? record.name : `${record.name} (${state})`,
  )
  expectNames(site, `members on host ${host.index}`, states)
  const { leader, voters } = await checkVoters(site, host)
  if (leader === null || voters.some(({ isUp }) => !isUp))
    throw new Error(`host ${host.index} sees no leader, or a voter that is down`)
  const { nodes } = await site.ask<NodesView>(host, { method: 'nodes', database: DATABASE })
  expectNames(
    site,
    `copies on host ${host.index}`,
    nodes.map(({ name }) => name),
  )
  const primaries = nodes.filter(({ role }) => role === 'primary').map(({ name }) => name)
  if (primaries.length !== 1)
    throw new Error(`host ${host.index} sees ${primaries.length} primaries`)
  return primaries.join()
}

function expectNames(site: Site, what: string, names: readonly string[]): void {
  if (names.toSorted().join() !== [...site.names.values()].sort().join())
    throw new Error(`the ${what} are ${names.join(', ')}`)
}
