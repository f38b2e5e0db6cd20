/** Metrics of the query server and of the compression of results. */
import { type Counted, counted, countedBy, type Metrics } from '../base/metrics/definition.ts'

export const queryProtocolMetrics: Metrics<Counted> = [
  countedBy(
    'query_server_requests',
    'outcome',
    {
      succeeded: 'queryServerSucceeded',
      failed: 'queryServerFailed',
      cancelled: 'queryServerCancelled',
      'timed-out': 'queryServerTimedOut',
      stalled: 'queryServerStalled',
      refused: 'queryServerRequestsRefused',
    },
    'Finished queries from the local socket and from peers. outcome: succeeded, failed, cancelled, timed-out, stalled (the client stopped reading) or refused (too many, or malformed).',
  ),
  countedBy(
    'query_streams_refused',
    'reason',
    { malformed: 'queryServerStreamsMalformed', version: 'queryServerStreamsVersionRefused' },
    'Query streams closed by this node.',
  ),
  countedBy(
    'bulk_transfers',
    'outcome',
    { opened: 'queryServerBulkTransfers', refused: 'queryServerBulkRefused' },
    'Requests for a separate stream for a large result.',
  ),

  countedBy(
    'compression_batches',
    'outcome',
    {
      compressed: 'compressionCompressedBatches',
      decompressed: 'compressionDecompressedBatches',
      malformed: 'compressionMalformedBatches',
    },
    'Result batches transferred in compressed form. outcome: compressed (sent), decompressed (received) or malformed.',
  ),
  counted(
    'compression_input_bytes',
    'compressionCompressedBytesIn',
    'Bytes of sent batches before compression.',
  ),
  counted(
    'compression_output_bytes',
    'compressionCompressedBytesOut',
    'Bytes of sent batches after compression.',
  ),
]
