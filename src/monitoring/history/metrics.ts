/** Metrics of the history files in the data folder. Their names call these files tables. */
import { counterBy, gauge, type Metrics } from '../../base/metrics/definition.ts'
import type { Recording } from './recording/start-recording.ts'

export type CountedRecording = Omit<Recording, 'flush'>

export const historyMetrics: Metrics<{ readonly recording: CountedRecording | null }> = [
  gauge(
    'tables_size_bytes',
    'Size of the history in the data folder; absent if none is recorded.',
    ({ recording }) => recording?.bytes ?? null,
  ),
  gauge(
    'tables_writable',
    '0 while the history in the data folder cannot be written; absent if none is recorded.',
    ({ recording }) => (recording === null ? null : recording.problem() === null),
    'state',
  ),
  counterBy(
    'tables_rows',
    ['outcome'],
    'Rows for the history in the data folder. outcome: written or dropped (limit reached, or disk error).',
    ({ recording }) =>
      recording === null
        ? []
        : [
            [{ outcome: 'written' }, recording.counters.rowsWritten],
            [{ outcome: 'dropped' }, recording.counters.rowsDropped],
          ],
  ),
]
