/** Chooses the kind of session that fits the database. */
import { EngineSession } from './engine-session/engine-session.ts'
import type { ClientSession, SessionDeps } from './session.ts'
import { RoutedSession } from './settings/routed-session.ts'

/** @throws SettingError on a wrong setting in the startup packet */
export function openSession(deps: SessionDeps): ClientSession {
  return deps.inspection.postgresServers.serves(deps.login.database)
    ? new RoutedSession(deps)
    : new EngineSession(deps)
}
