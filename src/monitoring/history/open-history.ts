/**
 * Opens what charts show of earlier hours and days: figures from the tables on disk, and events.
 */
import { EventJournal, type EventJournalParts } from './event-journal.ts'
import { HistoryReader, type HistoryReaderParts } from './history-reader.ts'

export interface HistorySource {
  readonly figures: Pick<HistoryReader, 'read'>
  readonly events: Pick<EventJournal, 'between'>
}

/** The journal closes itself through `inspection.onClose`. */
export function openHistory(parts: EventJournalParts & HistoryReaderParts): HistorySource {
  return { figures: new HistoryReader(parts), events: new EventJournal(parts) }
}
