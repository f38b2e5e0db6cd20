import type { AnswerFeature } from './answers/features.ts'
import type { FaultFeature } from './faults/scripts.ts'

const STALE_BLOCK = 'A read-only block on a replica misses what was committed after its BEGIN.'
const LATE_MODE = 'SET TRANSACTION after BEGIN READ ONLY on a replica fails with 25001.'

/**
 * Features of the generators with which the nodes still fail, each with its reason. The short form
 * leaves them out; `npm run differential` includes them unless it gets `--without gaps`.
 */
export const KNOWN_GAPS: Partial<Record<AnswerFeature | FaultFeature, string>> = {
  copy: 'After a failed COPY FROM in the extended protocol, new clients can wait for the pool in vain.',
  currval: 'currval() fails with 55000 once another client has had the connection.',
  'function-listen': 'After a function has run LISTEN, the session can end with 57P01.',
  'reset-all': "RESET ALL shows the node's application_name to the rest of the same request.",
  'read-only-blocks': STALE_BLOCK,
  'held-cursors-of-read-only-blocks': STALE_BLOCK,
  'unlogged-tables-in-read-only-blocks': STALE_BLOCK,
  'write-after-read-only': `${LATE_MODE} ${STALE_BLOCK}`,
  serializable: `${LATE_MODE} ${STALE_BLOCK}`,
}
