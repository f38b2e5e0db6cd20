/** Chooses the kind of session that fits the database. */
import { EngineSession } from './engine-session/engine-session.ts'
import type { ClientSession, SessionNeeds } from './session.ts'
import { RoutedSession } from './settings/routed-session.ts'

/** @throws SettingError on a wrong setting in the startup packet */
export function openSession(needs: SessionNeeds): ClientSession {
  return needs.inspection.postgresServers.serves(needs.login.database)
    ? new RoutedSession(needs)
    : new EngineSession(needs)
}
