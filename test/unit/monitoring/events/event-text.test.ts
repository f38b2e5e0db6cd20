import { describe, expect, it } from 'vitest'
import { entryText } from '../../../../src/cli/logs/log-text.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { eventText, logEvent } from '../../../../src/monitoring/events/event-text.ts'
import type { EventView } from '../../../../src/monitoring/events/views.ts'
import type { MemberEventView } from '../../../../src/mesh/membership/views.ts'

const event = (
  type: MemberEventView['type'],
  reason: string,
  changes: Partial<MemberEventView> = {},
): MemberEventView => ({
  type,
  reason,
  atWallMs: 0,
  name: 'db3',
  from: 'db1',
  sinceProbeMs: null,
  evidence: null,
  suspectedBy: null,
  confirmedBy: [],
  probeMs: null,
  suspicionMs: null,
  record: {
    labels: {},
    peerId: 'c',
    name: 'db3',
    incarnation: 1,
    tcpMultiaddrs: [],
    udpHost: '10.0.0.3',
    udpPort: 7400,
    datagramEpoch: 1,
    datacenter: 'default',
    rack: 'default',
    capacity: 1,
    databases: [],
    softwareVersion: '0.1.0',
    wireVersion: 1,
    nameSinceMs: 1,
  },
  ...changes,
})

describe('the log', () => {
  it.each([
    ['databases none → shop (replica, duckdb); coordination none → mesh', 'debug'],
    ['restarted; databases none → shop (replica, duckdb)', 'info'],
  ])('has the change "%s" at the level %s', (reason, level) => {
    const log = createRecordingLog()
    logEvent(log, event('member-updated', reason, { from: 'db3' }))
    expect(log.lines).toEqual([`${level} db3 changed: ${reason}`])
  })

  it('gives advice once', () => {
    expect(entryText({ msg: 'Down. Start it.', nextStep: 'Start it.' })).toBe('Down. Start it.')
    expect(entryText({ msg: 'Down.', nextStep: 'Start it.' })).toBe('Down. Next: Start it.')
  })
})

describe('an event in words', () => {
  it.each<[EventView, string]>([
    [event('member-joined', 'joined the mesh', { from: 'db3' }), 'db3 joined the mesh'],
    [event('member-joined', 'joined the mesh'), 'db3 joined the mesh (heard from db1)'],
    [
      event('member-updated', 'capacity 1 → 2', { from: 'db2' }),
      'db3 changed: capacity 1 → 2 (heard from db2)',
    ],
    [
      event(
        'member-suspected',
        'no ack within 500 ms, nor through 2 helpers (2 of them got no answer either)',
        { evidence: 'probe', suspectedBy: 'db1', sinceProbeMs: 804 },
      ),
      'db3 is suspected by db1 after 804ms: no ack within 500 ms, nor through 2 helpers (2 of them got no answer either)',
    ],
    [
      event('member-suspected', 'its port refuses connections', {
        evidence: 'refused',
        suspectedBy: 'db2',
      }),
      'db3 is suspected by db2: its port refuses connections',
    ],
    [
      event('member-refuted', 'refuted the suspicion with a higher incarnation', {
        suspectedBy: 'db1',
        confirmedBy: ['db2'],
        suspicionMs: 1_240,
      }),
      'db3 refuted the suspicion with a higher incarnation; suspected by db1, confirmed by db2 for 1.2s',
    ],
    [
      event('member-failed', 'its port refuses connections', {
        evidence: 'refused',
        suspectedBy: 'db1',
        confirmedBy: ['db2', 'db4'],
        probeMs: 104,
        suspicionMs: 12,
      }),
      'db3 failed: its port refuses connections; suspected by db1 after 104ms, confirmed by db2 and db4, declared 12ms later',
    ],
    [
      event('member-failed', 'its port refuses connections', {
        from: 'db2',
        evidence: 'refused',
        suspectedBy: 'db1',
        confirmedBy: ['db2', 'db4', 'db5'],
        probeMs: 0,
        suspicionMs: 12,
      }),
      'db3 failed: its port refuses connections; suspected by db1, confirmed by db2, db4 and db5, declared by db2 12ms later',
    ],
    // A verdict relayed by a peer carries no evidence.
    [
      event('member-failed', 'it does not answer', {
        from: 'db2',
        evidence: 'probe',
        suspectedBy: 'db1',
        probeMs: 0,
        suspicionMs: 0,
        sinceProbeMs: 900,
      }),
      'db3 failed: it does not answer; suspected by db1, declared by db2, 900ms after the probe',
    ],
    [event('member-left', 'left the mesh', { from: 'db3' }), 'db3 left the mesh'],
    [
      event('member-left', 'was removed by an operator', { evidence: 'operator' }),
      'db3 was removed by an operator at db1',
    ],
    [
      event('member-flapping', 'fails and returns repeatedly (penalty 3.1)', { from: 'db3' }),
      'db3 fails and returns repeatedly (penalty 3.1)',
    ],
    [
      event('path-degraded', 'it answers over its connection, but not over UDP'),
      'db3: it answers over its connection, but not over UDP',
    ],
    [
      {
        type: 'quorum-lost',
        atWallMs: 0,
        reason: 'this node sees 1 of 3',
        reachable: 1,
        known: 3,
        needed: 2,
      },
      'this node sees 1 of 3',
    ],
  ])('%j', (view, text) => {
    expect(eventText(view)).toBe(text)
  })
})
