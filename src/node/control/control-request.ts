/** Reads and checks the request lines of `/reedbase/control/1.0`. */
import { DRILL_MS_MAX } from '../../mesh/load/core/types.ts'
import {
  INVITATION_MS_MAX,
  INVITATION_MS_MIN,
} from '../../mesh/membership/joining/core/invitations.ts'
import {
  LEASE_NAME_CHARACTERS_MAX,
  LEASE_PURPOSE_CHARACTERS_MAX,
  LEASE_TTL_MS,
} from '../../coordination/leases/core/limits.ts'
import { RESTART_WAIT_MS_MAX } from '../restarts/core/plan.ts'
import type { Priority } from '../../base/core/priority.ts'
import type { UserCommand } from '../../servers/access/users/core/commands.ts'
import { MeshError } from '../../base/errors.ts'
import type { ControlRequest } from './control.ts'
import type { LogLineLevel } from '../../monitoring/events/views.ts'
import { LATENCY_HOURS_MAX, LATENCY_HOURS_MIN } from '../../mesh/latency/views.ts'
import { peerIdPattern } from '../../mesh/transport/cluster.ts'
import { readUserCommand } from '../../servers/access/users/wire/users.ts'
import { RESTART_NODES_MAX } from '../restarts/wire/restart-plan.ts'
import { peersMax } from '../../mesh/membership/access/peer-lists-file.ts'
import {
  databaseEntryOf,
  invalid,
  routingChangeOf,
  settingKeyOf,
  settingsChangeOf,
} from './configuration-request.ts'

/** Length of a database name in a control request. */
export const databaseCharactersMax = 64
/** A PeerId has 52 characters. */
const memberCharactersMax = 128
/** A query takes the same number of parameters. */
const parametersMax = 65_535
const priorities: readonly Priority[] = ['critical', 'high', 'normal', 'low']
/** An invitation with 8 long names has half of it. */
const joinCharactersMax = 4_096
const monitorLevels: readonly LogLineLevel[] = ['debug', 'info', 'warn', 'error']

type Fields = Readonly<Record<string, unknown>>
type Method = ControlRequest['method']

/** Reads the fields of each method. */
const readers: {
  readonly [M in Method]: (fields: Fields) => Omit<Extract<ControlRequest, { method: M }>, 'method'>
} = {
  status: () => ({}),
  members: () => ({}),
  leave: () => ({}),
  reload: () => ({}),
  databases: () => ({}),
  'drill-end': () => ({}),
  'restart-status': () => ({}),
  'restart-cancel': () => ({}),
  'keys-install': () => ({}),
  'peers-list': () => ({}),
  'coordination-init': () => ({}),
  'coordination-status': () => ({}),
  'coordination-recover': () => ({}),
  leases: () => ({}),
  'lease-hold': ({ name, ttlMs, waitMs, purpose }) => ({
    name: nameOf(name, 'lease', LEASE_NAME_CHARACTERS_MAX),
    ttlMs: within(ttlMs, LEASE_TTL_MS.min, LEASE_TTL_MS.max, 'the milliseconds of a lease'),
    waitMs: isGiven(waitMs) ? within(waitMs, 0, 2 ** 31 - 1, 'the wait for a lease') : null,
    purpose: typeof purpose === 'string' ? purpose.slice(0, LEASE_PURPOSE_CHARACTERS_MAX) : '',
  }),
  'lease-release': ({ name, token }) => ({
    name: nameOf(name, 'lease', LEASE_NAME_CHARACTERS_MAX),
    token: within(token, 0, Number.MAX_SAFE_INTEGER, 'the token of a lease'),
  }),
  events: ({ snapshot }) => ({ snapshot: snapshot === true }),
  monitor: ({ level }) => ({ level: oneOf(monitorLevels, level, 'the level of a monitor') }),
  rtt: ({ from, to }) => {
    if (isGiven(to) && !isGiven(from)) throw invalid('a round trip to a member needs a start')
    return { from: isGiven(from) ? memberOf(from) : null, to: isGiven(to) ? memberOf(to) : null }
  },
  'force-leave': ({ member }) => ({ member: memberOf(member) }),
  'database-promote': ({ database }) => ({ database: databaseOf(database) }),
  reachability: ({ mesh }) => ({ mesh: mesh === true }),
  nodes: ({ database }) => ({ database: databaseOf(database) }),
  tables: ({ database }) => ({ database: databaseOf(database) }),
  latency: ({ database, hours }) => ({
    database: databaseOf(database),
    hours: within(hours, LATENCY_HOURS_MIN, LATENCY_HOURS_MAX, 'the hours of latencies'),
  }),
  explain: ({ database, sql, hints, priority, parameters }) => ({
    database: databaseOf(database),
    sql: textOf(sql, 'SQL'),
    hints: textOf(hints ?? '', 'list of hints'),
    priority: oneOf(priorities, priority ?? 'normal', 'the priority of a query'),
    ...(parameters === undefined ? {} : { parameters: parametersOf(parameters) }),
  }),
  'keys-list': ({ mesh }) => ({ mesh: mesh === true }),
  'keys-use': ({ fingerprint }) => ({ fingerprint: fingerprintOf(fingerprint) }),
  'keys-remove': ({ fingerprint, force }) => ({
    fingerprint: fingerprintOf(fingerprint),
    force: force === true,
  }),
  invite: ({ forMs }) => ({
    forMs: within(
      forMs,
      INVITATION_MS_MIN,
      INVITATION_MS_MAX,
      'the milliseconds that an invitation is valid',
    ),
  }),
  'settings-list': ({ mesh }) => ({ mesh: mesh === true }),
  'settings-change': settingsChangeOf,
  'settings-forget': () => ({}),
  'settings-history': ({ key }) => ({ key: isGiven(key) ? settingKeyOf(key) : null }),
  'users-change': ({ command }) => ({ command: userCommandOf(command) }),
  invitations: () => ({}),
  'invitations-revoke': ({ id }) => ({ id: isGiven(id) ? fingerprintOf(id) : null }),
  join: ({ to }) => {
    if (typeof to === 'string' && to !== '' && to.length <= joinCharactersMax) return { to }
    throw invalid('no address or invitation to join is given')
  },
  'peers-change': ({ list, peerIds, remove, force }) => ({
    list: oneOf(['allow', 'deny'], list, 'the list of peers'),
    peerIds: peerIdsOf(peerIds),
    remove: remove === true,
    force: force === true,
  }),
  'drill-start': ({ cpuPercent, memoryPercent, forMs }) => ({
    cpuPercent: isGiven(cpuPercent) ? within(cpuPercent, 0, 100, 'the CPU of a drill') : null,
    memoryPercent: isGiven(memoryPercent)
      ? within(memoryPercent, 0, 100, 'the memory of a drill')
      : null,
    forMs: within(forMs, 1, DRILL_MS_MAX, 'the milliseconds of a drill'),
  }),
  restart: ({ upgrade }) => ({ upgrade: upgrade === true }),
  'restart-nodes': ({ nodes, pauseMs, awayMsMax, upgrade }) => ({
    nodes: isGiven(nodes) ? membersOf(nodes) : null,
    pauseMs: within(pauseMs, 0, RESTART_WAIT_MS_MAX, 'the milliseconds between two restarts'),
    awayMsMax: within(awayMsMax, 1_000, RESTART_WAIT_MS_MAX, 'the milliseconds of a restart'),
    upgrade: upgrade === true,
  }),
  measurement: ({ database }) => ({ database: isGiven(database) ? databaseOf(database) : null }),
  'routing-config': ({ database, change, save }) => ({
    database: databaseOf(database),
    change: isGiven(change) ? routingChangeOf(change) : null,
    save: save !== false,
  }),
  'database-register': ({ name, entry, save }) => ({
    name: databaseOf(name),
    entry: databaseEntryOf(entry),
    save: save !== false,
  }),
  'database-unregister': ({ name, save, force }) => ({
    name: databaseOf(name),
    save: save !== false,
    force: force === true,
  }),
}

/** @throws MeshError ERR_PROTOCOL for a malformed request, ERR_OPTION_INVALID for invalid values */
export function parseControlRequest(line: string): ControlRequest {
  let parsed: unknown
  try {
    parsed = JSON.parse(line)
  } catch (error) {
    throw new MeshError('ERR_PROTOCOL', 'the control request is not JSON', { cause: error })
  }
  const fields = (typeof parsed === 'object' && parsed !== null ? parsed : {}) as Fields
  const { method } = fields
  if (typeof method !== 'string' || !Object.hasOwn(readers, method))
    throw new MeshError(
      'ERR_PROTOCOL',
      `the control method ${JSON.stringify(method)?.slice(0, 64) ?? 'undefined'} is unknown`,
    )
  return { method, ...readers[method as Method](fields) } as ControlRequest
}

function isGiven(value: unknown): boolean {
  return value !== null && value !== undefined
}

function oneOf<T extends string>(known: readonly T[], value: unknown, what: string): T {
  const found = known.find((candidate) => candidate === value)
  if (found === undefined) throw invalid(`${what} must be ${known.join(', ')}`)
  return found
}

function within(value: unknown, min: number, max: number, what: string): number {
  if (typeof value === 'number' && value >= min && value <= max) return value
  throw invalid(`${what} must be from ${min} to ${max}`)
}

function databaseOf(value: unknown): string {
  return nameOf(value, 'database', databaseCharactersMax)
}

function membersOf(value: unknown): string[] {
  if (Array.isArray(value) && value.length > 0 && value.length <= RESTART_NODES_MAX)
    return value.map(memberOf)
  throw invalid(`a restart takes 1 to ${RESTART_NODES_MAX} nodes`)
}

function memberOf(value: unknown): string {
  return nameOf(value, 'member', memberCharactersMax)
}

function nameOf(value: unknown, what: string, charactersMax: number): string {
  if (typeof value !== 'string' || value === '') throw invalid(`no ${what} is named`)
  if (value.length <= charactersMax) return value
  throw invalid(`the name of a ${what} has at most ${charactersMax} characters`)
}

/** The bound of a request line also limits these texts. */
function textOf(value: unknown, what: string): string {
  if (typeof value === 'string') return value
  throw invalid(`the ${what} of a query to explain must be a text`)
}

function parametersOf(value: unknown): readonly string[] {
  const list = Array.isArray(value) ? (value as unknown[]) : null
  if (
    list !== null &&
    list.length <= parametersMax &&
    list.every((item) => typeof item === 'string')
  )
    return list
  throw invalid(
    `the parameters of a query to explain must be a list of at most ${parametersMax} texts`,
  )
}

function peerIdsOf(value: unknown): readonly string[] {
  const list = Array.isArray(value) ? (value as unknown[]) : []
  const wrong = list.find((item) => typeof item !== 'string' || !peerIdPattern.test(item))
  if (wrong !== undefined)
    throw invalid(
      `${JSON.stringify(wrong).slice(0, 80)} is no PeerId of a node`,
      'rdb members --wide shows whole PeerIds.',
    )
  if (list.length === 0 || list.length > peersMax)
    throw invalid(`between 1 and ${peersMax} PeerIds are needed`)
  return list as readonly string[]
}

function userCommandOf(value: unknown): UserCommand {
  const command = readUserCommand(value)
  if (command !== null) return command
  throw invalid('the change of a user is malformed')
}

function fingerprintOf(value: unknown): string {
  if (typeof value === 'string' && /^[0-9a-f]{4,16}$/.test(value)) return value
  throw invalid('a fingerprint needs the first 4 to 16 of its hexadecimal digits')
}
