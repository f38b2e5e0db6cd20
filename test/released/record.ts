/**
 * Records what a release sends, for later versions to be held to: the control protocol, and the
 * messages between nodes that scripts/generate/record-messages.ts leaves out. Run it at the commit
 * of the release. It writes into the folder of `LAST_RELEASE`.
 *
 *     node --experimental-transform-types test/released/record.ts
 */
import { writeFile } from 'node:fs/promises'
import { plain } from '../support/wire-samples.ts'
import { type ControlExchange, ControlSession } from './control-session.ts'
import { type Codec, CODECS, type MessageKind } from './internals.ts'
import { jsonOutput } from './json-output.ts'
import { SAMPLES, VERIFIER } from './message-samples.ts'
import { recordedJson, recordedPath } from './recordings.ts'

const stranger = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'

/** Every method, in an order in which each request finds the state that it needs. */
const REQUESTS = [
  { method: 'coordination-status' },
  { method: 'coordination-init' },
  { method: 'lease-hold', name: 'nightly', ttlMs: 60_000, waitMs: null, purpose: 'report' },
  { method: 'coordination-status' },
  { method: 'leases' },
  { method: 'lease-release', name: 'nightly', token: '$token' },
  { method: 'coordination-recover' },
  { method: 'settings-change', key: 'cpuThreshold', value: '85', ifVersion: 0, by: 'ann' },
  { method: 'settings-change', key: 'cpuThreshold', value: '86', ifVersion: 0, by: 'ann' },
  { method: 'settings-list', mesh: true },
  { method: 'settings-history', key: 'cpuThreshold' },
  { method: 'settings-history', key: null },
  { method: 'settings-forget' },
  { method: 'status' },
  { method: 'outages' },
  { method: 'cpu-wait' },
  { method: 'settings-change', key: 'cpuThreshold', value: null, ifVersion: null, by: '' },
  { method: 'monitor', level: 'info' },
  { method: 'reload' },
  { method: 'tables', database: 'numbers' },
  { method: 'database-promote', database: 'numbers' },
  {
    method: 'users-change',
    command: {
      action: 'add',
      name: 'reports',
      access: { verifier: VERIFIER, databases: ['numbers'], writes: false },
    },
  },
  { method: 'users-change', command: { action: 'password', name: 'reports', verifier: VERIFIER } },
  { method: 'users-change', command: { action: 'remove', name: 'reports' } },
  { method: 'invite', forMs: 60_000 },
  { method: 'invitations' },
  { method: 'invitations-revoke', id: null },
  { method: 'join', to: '$address' },
  { method: 'members' },
  { method: 'events', snapshot: true },
  { method: 'databases' },
  { method: 'nodes', database: 'numbers' },
  { method: 'latency', database: 'numbers', hours: 1 },
  {
    method: 'explain',
    database: 'numbers',
    sql: 'SELECT prime FROM primes WHERE n > ?',
    hints: 'strategy=nearest',
    priority: 'high',
    parameters: ['GQAAAAAAAPA/'],
  },
  { method: 'rtt', from: null, to: null },
  { method: 'rtt', from: 'near', to: 'far' },
  { method: 'reachability', mesh: true },
  { method: 'path-checks' },
  { method: 'measurement', database: 'numbers' },
  { method: 'routing-config', database: 'numbers', change: null, save: false },
  {
    method: 'routing-config',
    database: 'numbers',
    change: {
      cpuThresholdPercent: 70,
      memoryThresholdPercent: null,
      strategy: 'adaptive',
      pingIntervalMs: 10_000,
    },
    save: false,
  },
  { method: 'drill-start', cpuPercent: 95, memoryPercent: null, forMs: 60_000 },
  { method: 'drill-end' },
  {
    method: 'database-register',
    name: 'more',
    entry: { path: '$folder/near/numbers', role: 'replica', threads: 1 },
    save: false,
  },
  { method: 'database-unregister', name: 'more', save: false, force: true },
  { method: 'database-create', name: 'shop', path: null, settings: null },
  {
    method: 'database-failover',
    database: 'shop',
    failover: null,
    isSynchronous: null,
    withoutFollower: null,
  },
  { method: 'database-verify', database: 'shop' },
  { method: 'database-export', database: 'shop', path: '$folder/shop.duckdb' },
  { method: 'database-take-over', database: 'shop' },
  { method: 'database-states', database: 'shop' },
  { method: 'database-recover', database: 'shop', name: 'earlier', wallMs: null, sequence: 1 },
  { method: 'database-follow', name: 'other', settings: { keep: '1h' }, save: false, reset: false },
  { method: 'database-unfollow', name: 'other', save: false, force: true },
  { method: 'database-fetching', name: 'other' },
  { method: 'coordination-raise-tokens', above: 1_000 },
  { method: 'database-pause', database: 'numbers', forMs: 1_000, timeoutMs: 1_000 },
  { method: 'database-resume', database: 'numbers' },
  { method: 'client-end', id: 'nobody' },
  { method: 'transactions' },
  { method: 'transactions-resolve', id: '0123abcd', outcome: 'abort' },
  { method: 'forecast' },
  { method: 'cost' },
  { method: 'quiet-hour', nodes: null, database: null },
  { method: 'keys-list', mesh: true },
  { method: 'keys-install' },
  { method: 'keys-use', fingerprint: '$key' },
  { method: 'keys-remove', fingerprint: '$key', force: false },
  { method: 'peers-change', list: 'deny', peerIds: [stranger], remove: false, force: false },
  { method: 'peers-list' },
  { method: 'peers-change', list: 'deny', peerIds: [stranger], remove: true, force: false },
  { method: 'force-leave', member: 'nobody' },
  { method: 'force-leave', member: 'far' },
  { method: 'force-leave', member: 'gone' },
  { method: 'nodes', database: '' },
  { method: 'no-such-method' },
  { method: 'restart-status' },
  { method: 'restart', upgrade: true },
  { method: 'restart-changed', upgrade: true, change: { flags: {}, unset: [] } },
  { method: 'restart', upgrade: false },
  {
    method: 'restart-nodes',
    nodes: ['far'],
    pauseMs: 0,
    awayMsMax: 120_000,
    upgrade: false,
  },
  { method: 'restart-status' },
  { method: 'restart-cancel' },
  { method: 'leave' },
]

async function recordControl(): Promise<void> {
  const session = await ControlSession.open()
  try {
    const exchanges = []
    for (const request of REQUESTS) exchanges.push({ request, reply: await session.ask(request) })
    await writeFile(recordedPath('control.json'), `${JSON.stringify(exchanges, null, 1)}\n`)
  } finally {
    await session.close()
  }
}

async function recordMessages(): Promise<void> {
  const recordings = Object.entries(SAMPLES).flatMap(([kind, values]) => {
    const codec: Codec<unknown> = CODECS[kind as MessageKind]
    return values.map((value) => {
      const bytes = codec.encode(value)
      return {
        kind,
        bytes: Buffer.from(bytes).toString('hex'),
        meaning: plain(codec.decode(bytes)),
      }
    })
  })
  await writeFile(recordedPath('messages.json'), `${JSON.stringify(recordings, null, 1)}\n`)
}

const JSON_LINES = [
  'status',
  'members',
  'members --watch',
  'db:databases',
  'db:nodes numbers',
  'db:latency numbers',
  'rtt',
  'reachability',
  'reachability --mesh',
  'db:measure:status numbers',
  'db:routing:config numbers',
  'db:explain-route numbers SELECT',
  'top --interval 200ms',
  'db:register more ./more',
  'db:unregister more',
  'keys:list --mesh',
  'keys:install',
  'keys:use 0123',
  'peers:list',
  `peers:deny ${stranger}`,
  'version',
  'reload',
  'stop',
  'restart --cancel',
  'restart --status',
  'monitor',
  'members:force-leave gone',
  'invite',
  'invite --list',
  'invite --revoke',
  'join 10.0.0.1:7400',
  'coordination:init',
  'coordination:status',
  'leader',
  'lease:list',
  'settings:list',
  'settings:set cpuThreshold 85 --everywhere',
  'settings:unset cpuThreshold --everywhere',
  'settings:history',
  'users:remove reports',
  'message:send far news hello',
  'message:request far news hello',
  'message:broadcast news hello',
  'db:create shop',
  'db:failover shop',
  'coordination:raise-tokens',
  'transactions',
  'forecast',
]

async function recordOutputs(): Promise<void> {
  const exchanges = recordedJson<readonly ControlExchange[]>('control.json')
  const outputs: Record<string, unknown> = {}
  for (const line of JSON_LINES) outputs[line] = await jsonOutput(line, exchanges)
  await writeFile(recordedPath('json-output.json'), `${JSON.stringify(outputs, null, 1)}\n`)
}

await recordMessages()
await recordControl()
await recordOutputs()
