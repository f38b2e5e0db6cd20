/** Metrics of the messages between programs, including those of the product itself. */
import { type Counted, countedBy, held, type Metrics } from '../../base/metrics/definition.ts'

export const messageMetrics: Metrics<Counted> = [
  countedBy(
    'program_messages_sent',
    'kind',
    { new: 'messagesSent', repeated: 'messagesRepeated', refused: 'messagesNotSent' },
    'Messages, requests and replies for other nodes. kind: new, repeated (after a broken connection) or refused (too many waited for the node).',
  ),
  countedBy(
    'program_messages_received',
    'outcome',
    {
      handled: 'messagesHandled',
      failed: 'messagesFailed',
      duplicate: 'messagesDuplicates',
      withdrawn: 'messagesWithdrawn',
      overload: 'messagesOverload',
    },
    'Messages and requests of other nodes. outcome: handled, failed (no handler, no permission, or its handler threw), duplicate (dropped), withdrawn (the sender had stopped waiting) or overload (too many waited for handlers).',
  ),
  countedBy(
    'program_messages_dropped',
    'reason',
    { malformed: 'messagesMalformed', stale: 'messagesStale' },
    'Frames of messages that were dropped. reason: malformed, or stale (of an earlier process of the node).',
  ),
  held(
    'program_messages_waiting',
    'messagesWaiting',
    'Messages and requests of this node whose outcome is not known yet.',
  ),
]
