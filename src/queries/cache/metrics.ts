/** Metrics of the result cache and of equal reads that share one run. */
import {
  type Counted,
  counted,
  countedBy,
  held,
  type Metrics,
} from '../../base/metrics/definition.ts'

export const cacheMetrics: Metrics<Counted> = [
  countedBy(
    'cache_lookups',
    'outcome',
    { hit: 'sharedReadsHits', miss: 'sharedReadsMisses' },
    'Lookups in the result cache.',
  ),
  counted('cache_stored', 'sharedReadsStored', 'Results stored in the cache.'),
  countedBy(
    'cache_not_stored',
    'reason',
    { 'too-large': 'sharedReadsTooLarge', outdated: 'sharedReadsOutdated' },
    'Results not stored in the cache. reason: too-large or outdated (a write happened meanwhile).',
  ),
  countedBy(
    'cache_dropped',
    'reason',
    {
      evicted: 'sharedReadsEvicted',
      expired: 'sharedReadsExpired',
      invalidated: 'sharedReadsInvalidated',
    },
    'Results removed from the cache. reason: evicted (to make room), expired or invalidated (by a write or new data).',
  ),
  held('cache_results', 'sharedReadsCachedResults', 'Results in the cache.'),
  held('cache_size_bytes', 'sharedReadsCachedBytes', 'Size of the results in the cache.'),
  counted(
    'data_versions_asked',
    'sharedReadsVersionsAsked',
    'Checks whether the data of an engine changed.',
  ),
  counted(
    'data_versions_unknown',
    'sharedReadsVersionsUnknown',
    'Checks for changed data without an answer.',
  ),
  countedBy(
    'shared_runs',
    'outcome',
    {
      led: 'sharedReadsLed',
      joined: 'sharedReadsJoined',
      detached: 'sharedReadsDetached',
      'retried-alone': 'sharedReadsRetriedAlone',
      cut: 'sharedReadsCut',
    },
    'Equal reads that shared one run. outcome: led (ran it), joined (read along), detached (left early), retried-alone (ran the query itself) or cut (read too slowly).',
  ),
]
