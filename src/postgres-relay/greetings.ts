/**
 * Caches the settings that a server reported at login. While all its connections are in use,
 * clients log in with the cached settings, and need a connection only for their first statement.
 */
import type { RelayDeps } from './inspection.ts'
import { startSettingsOf } from './state/start-settings.ts'
import type { StatementAccess } from './statement-access.ts'
import type { ReportedSettings } from './state/reported-settings.ts'
import { RecentMap } from '../base/core/recent-map.ts'

/** A login that could use cached settings waits this long for a connection. */
const LOGIN_WAIT_MS = 250
/** Limit for the cached logins of a database; the oldest is dropped first. */
const LOGINS_MAX = 100
/** Settings that every client needs to know, as most servers have them. */
const DEFAULTS: ReadonlyMap<string, string> = new Map([
  ['client_encoding', 'UTF8'],
  ['datestyle', 'ISO, MDY'],
  ['application_name', ''],
])

type Settings = ReadonlyMap<string, string>

interface Greeting {
  readonly isReadOnly: boolean
  /** Settings of the client's startup packet. */
  readonly settings: Settings
  readonly reported: Settings
}

/** Cached greetings, keyed by an object that all sessions of a database share. */
const greetings = new WeakMap<StatementAccess, Map<string, Greeting>>()

export interface LoginSteps {
  readonly reportedSettings: ReportedSettings
  /** Gives the session a connection. @throws MeshError */
  readonly connect: () => Promise<void>
  /** Makes `connect` fail if it still waits for a connection. */
  readonly giveUp: () => void
}

/**
 * Returns the settings to report to the client.
 * @throws MeshError when `connect` fails
 */
export async function greet(
  { login, rights }: Pick<RelayDeps, 'login' | 'rights'>,
  statements: StatementAccess,
  { reportedSettings, connect, giveUp }: LoginSteps,
): Promise<Readonly<Record<string, string>>> {
  const known = greetings.get(statements) ?? new RecentMap<string, Greeting>(LOGINS_MAX)
  greetings.set(statements, known)
  const settings = startSettingsOf(login.settings)
  const isReadOnly = rights?.writes === false
  const key = JSON.stringify([isReadOnly, ...settings])
  const late: { reported: Settings | null } = { reported: null }
  const timer = setTimeout(() => {
    const alike = [...known.values()].findLast((other) => other.isReadOnly === isReadOnly)
    late.reported = known.get(key)?.reported ?? guess(alike, settings)
    if (late.reported !== null) giveUp()
  }, LOGIN_WAIT_MS)
  try {
    await connect()
  } catch (error) {
    if (late.reported === null) throw error
    reportedSettings.assume(late.reported)
    return Object.fromEntries(late.reported)
  } finally {
    clearTimeout(timer)
  }
  const reported = new Map(reportedSettings.current)
  reportedSettings.assume(reported)
  known.set(key, { isReadOnly, settings, reported })
  return Object.fromEntries(reported)
}

/**
 * Guesses a client's settings from another client's, without the values that the other one set. The
 * first connection corrects any value that the server spells differently.
 */
function guess(other: Greeting | undefined, settings: Settings): Settings | null {
  if (other === undefined) return null
  const own = lowered(settings)
  const foreign = lowered(other.settings)
  const guessed = new Map<string, string>()
  for (const [name, value] of other.reported) {
    const key = name.toLowerCase()
    const guessedValue = own.get(key) ?? (foreign.has(key) ? DEFAULTS.get(key) : value)
    if (guessedValue !== undefined) guessed.set(name, guessedValue)
  }
  return guessed
}

function lowered(settings: Settings): Settings {
  return new Map([...settings].map(([name, value]) => [name.toLowerCase(), value]))
}
