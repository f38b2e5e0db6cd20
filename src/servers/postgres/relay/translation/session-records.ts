import type { Batches } from '../batches.ts'
import type { ClientStatements } from '../state/client-statements.ts'
import type { SessionTracker } from '../state/session-tracker.ts'
import type { StatementChecks } from '../state/statement-checks.ts'
import type { StatementRuns } from '../statement-runs.ts'

/** What the relay knows of a session. Requests open its entries, and responses settle them. */
export interface SessionRecords {
  readonly statements: ClientStatements
  readonly tracker: SessionTracker
  readonly batches: Batches
  readonly checks: StatementChecks
  readonly runs: StatementRuns
}
