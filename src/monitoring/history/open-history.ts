/** Opens the history for charts: figures from the history files, and past events. */
import { EventJournal, type EventJournalDeps } from './event-journal.ts'
import { HistoryReader, type HistoryReaderDeps } from './history-reader.ts'

export interface HistorySource {
  readonly figures: Pick<HistoryReader, 'read'>
  readonly events: Pick<EventJournal, 'between'>
}

/** The journal closes itself through `inspection.onClose`. */
export function openHistory(deps: EventJournalDeps & HistoryReaderDeps): HistorySource {
  return { figures: new HistoryReader(deps), events: new EventJournal(deps) }
}
