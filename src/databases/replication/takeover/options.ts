/** The settings `failover`, `sync` and `withoutFollower` of a DuckDB primary. */
import { choice, inRange } from '../../../base/options/forms.ts'
import type { TakeoverSettings } from '../../views.ts'
import { isInForce, type Policy, withImpliedSync } from './core/record.ts'

export const TAKEOVER_FORMS = {
  failover: choice(['auto', 'manual']),
  sync: inRange({ unit: 'count', min: 0, max: 1 }),
  withoutFollower: choice(['continue', 'block']),
}

export const ABOUT_VOTERS =
  'rdb coordination:status shows the voters, and rdb coordination:init founds a group.'

/** Words a refusal, which names the setting that asks the most of coordination. */
export function refusalOf({ isAutomatic }: Policy, database: string, reason: string): string {
  return `${isAutomatic ? 'failover=auto' : 'sync=1'} is refused for ${database}: ${reason}`
}

type Values = Readonly<Record<string, unknown>>

/** Returns null if the settings leave the primary to itself. */
export function policyOf({ failover, sync, withoutFollower }: Values): Policy | null {
  const isAutomatic = failover === 'auto'
  const policy = withImpliedSync({
    isAutomatic,
    isSynchronous: sync === 1,
    blocksAlone: withoutFollower === 'block',
    ...(isAutomatic && sync === 0 && { isSyncImplied: false }),
  })
  return isInForce(policy) ? policy : null
}

export function settingsOf({ isAutomatic, isSynchronous, blocksAlone }: Policy): TakeoverSettings {
  return {
    failover: isAutomatic ? 'auto' : 'manual',
    sync: isSynchronous ? 1 : 0,
    withoutFollower: blocksAlone ? 'block' : 'continue',
  }
}

/** Writes a policy as the configuration file has it; null for a default. */
export function takeoverFieldsOf(policy: Policy): Values {
  const { isAutomatic, blocksAlone } = policy
  return {
    failover: isAutomatic ? 'auto' : null,
    sync: writtenSyncOf(policy),
    withoutFollower: blocksAlone ? 'block' : null,
  }
}

/** Returns `sync` as the user has written it; null if it has its default. */
export function writtenSyncOf({ isSynchronous, isSyncImplied }: Policy): 0 | 1 | null {
  if (isSyncImplied === true) return null
  if (isSyncImplied === false) return 0
  return isSynchronous ? 1 : null
}

/** Names the settings that the database cannot take; null if there are none. */
export function takeoverProblem(values: Values, isServer: boolean): string | null {
  const keys = Object.keys(TAKEOVER_FORMS)
    .filter((key) => key in values)
    .join(', ')
  if (keys === '') return null
  if (isServer)
    return `remove ${keys}: PostgreSQL is promoted by its own tools, such as Patroni, and the mesh follows`
  if (values['follow'] === true)
    return `remove ${keys}: followers take these settings from the node with role=primary`
  if (values['role'] !== 'primary') return `remove ${keys}, which only role=primary takes`
  const isSynchronous = policyOf(values)?.isSynchronous === true
  return 'withoutFollower' in values && !isSynchronous ? 'withoutFollower needs sync=1' : null
}
