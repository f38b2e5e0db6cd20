/** One message of each kind and form, as this version sends it. record.ts writes them down. */
import fc from 'fast-check'
import { anyCommand, anyFrame, anyState } from '../support/coordination-samples.ts'
import { createTestRecord, createTestSigner } from '../support/member-records.ts'
import { type Codec, type CODECS, type MessageKind, PROTOCOLS } from './internals.ts'

export const VERIFIER =
  'SCRAM-SHA-256$4096:n7GwBOFEQZObBggxD9dW2g==$WCAKbuhVOS0vIit9CvZw0zX5+7K7cqJCs8sxosDuzkM=:nrLKx91qy55/LNCr6Ffh6MAPPx3PuUPpx3e0psKvI9Q='

type Samples = {
  readonly [Kind in MessageKind]: ReadonlyArray<
    (typeof CODECS)[Kind] extends Codec<infer Value> ? Value : never
  >
}

/** Names each kind in a value, and each field that is null or not. */
function formsOf(value: unknown, path = ''): string[] {
  if (path.endsWith('.kind') || value === null) return [`${path}=${String(value)}`]
  if (typeof value !== 'object' || value instanceof Uint8Array) return [path]
  if (Array.isArray(value)) return value.flatMap((item) => formsOf(item, path))
  const kind = 'kind' in value ? String(value.kind) : ''
  return Object.entries(value).flatMap(([name, inner]) => formsOf(inner, `${path}${kind}.${name}`))
}

/** Draws values, and keeps those that have a form which no earlier one has. */
function everyForm<Value>(arbitrary: fc.Arbitrary<Value>): Value[] {
  const seen = new Set<string>()
  return fc.sample(arbitrary, { seed: 1, numRuns: 5_000 }).filter((value) => {
    const { size } = seen
    for (const form of formsOf(value)) seen.add(form)
    return seen.size > size
  })
}

const [one, two] = await Promise.all([createTestSigner(1), createTestSigner(2)])
const wallMs = 1_800_000_000_000
const body = Uint8Array.of(1, 2, 3)

const alive = {
  signed: one.signRecord(createTestRecord(one.peerId)),
  state: 'alive',
  leave: null,
} as const
const failed = {
  signed: two.signRecord(createTestRecord(two.peerId)),
  state: 'failed',
  leave: null,
  ageMs: 1_234,
} as const
const key = { key: new Uint8Array(32).fill(7), fingerprint: '' }
const ring = {
  fingerprints: ['0123456789abcdef', 'fedcba9876543210'],
  removed: ['00112233445566ff'],
  useVersion: 3,
}

const system = '7301234567890123456'
const server = {
  report: { state: 'standby', system, timeline: 2, startedUs: wallMs * 1_000 },
  isOrphaned: true,
  inUse: {
    system,
    timeline: 2,
    peerId: two.peerId,
    name: 'db2',
    sinceMs: wallMs,
    foundedMs: wallMs - 1,
    term: 3,
  },
} as const

const digest = 'ab'.repeat(32)
const version = { name: 'reports', version: wallMs, tag: '6bfa9f15' }
const user = { ...version, access: { verifier: VERIFIER, databases: ['sales'], writes: false } }
const removedUser = { ...version, name: 'ann', access: null }
const change = { value: '85', by: 'ann', node: 'db1', atWallMs: wallMs }
const plan = '0123456789abcdef'
const waiting = { sinceWallMs: null, run: null, unready: [], problem: null }

const run = 7
const failure = {
  code: 'ERR_OVERLOADED',
  message: 'busy',
  nextStep: 'Try again.',
  details: { handled: 'no' },
  isHandled: false,
} as const
const part = {
  run,
  queue: 2,
  sequence: 5,
  kind: 'send',
  type: 'news',
  form: 1,
  body,
  answers: null,
  failure: null,
  bodyBytes: 3,
  offset: 0,
  firstSentTo: null,
} as const
const id = { run, queue: 2, sequence: 5 }

const database = 'shop'
const mark = { checkpoints: 5, logBytes: 287 }
const stamp = { identity: system, epoch: 2, sequence: 7, run: plan, mark }
const hash = `${'A'.repeat(43)}=`
const place = { run: plan, head: hash, logBytes: 287 }
const block = { file: 'shop.duckdb', index: 1 }
const lock = { key: '42', isShared: false }
const archiveUrl = 's3://backups/shop'
const order = { database, by: one.peerId, version: wallMs, leftMs: 60_000 }
const abilities = { confirmsCancel: true, checksLevel: true, isPooled: true }
const framed = <const Message>(message: Message): { message: Message; bytes: Uint8Array } => ({
  message,
  bytes: body,
})

export const SAMPLES: Samples = {
  'keys question': [
    { ring, keys: [key], wanted: ['fedcba9876543210'] },
    { ring: null, keys: [], wanted: [] },
  ],
  'keys answer': [
    { ring, keys: [key], refused: null },
    { ring, keys: [], refused: 'stranger' },
  ],
  'sync request': [
    { kind: 'compare', salt: 5, digest: { count: 3, first: 11, second: 12 } },
    { kind: 'whole', salt: 5, entries: [alive] },
    { kind: 'delta', salt: 5, bucketCount: 128, buckets: [1, 127], known: [4_294_967_295] },
    { kind: 'push', entries: [failed] },
  ],
  'sync answer': [
    { kind: 'nothing' },
    { kind: 'buckets', prints: new Uint16Array([1, 65_535]) },
    { kind: 'entries', entries: [alive], wanted: [7], isPartial: true },
  ],
  'member record': [
    createTestRecord(one.peerId, {
      databases: [{ name: 'orders', role: 'replica', engine: 'postgres', server }],
      labels: { gpu: '', tier: 'gold' },
      alertReceivers: [0xdeadbeef],
      coordination: '924183d3',
    }),
    createTestRecord(one.peerId, {
      databases: [
        {
          name: 'orders',
          role: 'replica',
          engine: 'postgres',
          server: { ...server, mayCancelReads: true, otherSettings: ['TimeZone', 'app.tenant'] },
        },
      ],
      role: 'data',
      allDatabasesOf: system,
    }),
    createTestRecord(one.peerId, { allDatabasesOf: '' }),
    createTestRecord(one.peerId, { databases: [], role: 'witness' }),
    createTestRecord(one.peerId, {
      databases: [],
      role: 'application',
      listsServers: true,
      promotions: [{ database, system, timeline: 2, term: 3, foundedMs: wallMs }],
    }),
  ],
  // The servers of these databases take a record beyond 8 KiB.
  'packed member record': [
    createTestRecord(one.peerId, {
      databases: Array.from({ length: 56 }, (_, index) => ({
        name: `tenant_${index}_`.padEnd(48, 'x'),
        role: 'replica',
        engine: 'postgres',
        server,
      })),
    }),
  ],
  'load snapshot': [
    {
      peerId: one.peerId,
      atWallMs: wallMs,
      sequence: 12,
      cpuPercent: 41.5,
      memoryPercent: 63.2,
      memoryBytes: 1_000_000_000,
      processCpuPercent: 3.5,
      eventLoopDelayMs: 0.5,
      inFlight: 7,
      overloaded: false,
      drill: false,
      readyDatabases: ['orders', 'sales'],
      lagsMs: { orders: 1_500 },
      serviceTimesMs: { sales: 12 },
      paths: [],
      copies: [
        {
          database: 'sales',
          tables: [
            { name: 'orders', digest: '0123abcd' },
            { name: 'regions', digest: null },
            { name: 'totals', digest: '=0123a' },
            { name: 'visits', digest: '#0123a' },
          ],
          isWhole: false,
        },
      ],
      recipients: 2,
    },
  ],
  invitation: [
    { secret: key.key, peerId: one.peerId, label: 'reedbase', addresses: ['10.0.0.1:7400'] },
  ],
  'users question': [{ digest, users: [user, removedUser], wanted: ['bob'] }],
  'users answer': [
    { digest, versions: [version], users: [user], refused: null },
    { digest, versions: null, users: [], refused: 'forbidden' },
  ],
  'settings question': [4],
  'settings answer': [
    {
      version: 4,
      states: new Map([
        ['cpuThreshold', { kind: 'overridden', by: '--cpu-threshold' }],
        ['cacheSize', { kind: 'restart' }],
        ['strategy', { kind: 'pending' }],
        ['databases.sales', { kind: 'failed', reason: 'no such folder', nextStep: 'Create it.' }],
      ]),
    },
  ],
  'signed setting': [
    {
      ...change,
      key: 'cpuThreshold',
      version: 4,
      peerId: one.peerId,
      earlier: [{ version: 2, ...change, value: null }],
    },
  ],
  'restart question': [
    { ask: 'look', plan, by: one.peerId, isUpgrade: true },
    { ask: 'restart', plan },
    { ask: 'away', forMs: 120_000 },
    { ask: 'failed', text: 'the upgrade command failed' },
  ],
  'restart report': [
    { run: wallMs, phase: 'serving', problem: null, unready: [] },
    { run: wallMs, phase: 'busy', problem: 'the disk is full', unready: ['sales'] },
  ],
  'restart plan': [
    {
      id: plan,
      by: { peerId: one.peerId, name: 'db1' },
      signature: '',
      startedWallMs: wallMs,
      endedWallMs: null,
      pauseMs: 5_000,
      awayMsMax: 120_000,
      isUpgrade: true,
      nodes: [
        {
          peerId: two.peerId,
          name: 'db2',
          state: 'restarting',
          sinceWallMs: wallMs,
          run: wallMs,
          unready: ['sales'],
          problem: null,
        },
        { peerId: one.peerId, name: 'db1', state: 'waiting', ...waiting },
      ],
      outcome: 'running',
    },
  ],
  'position request': ['orders'],
  'position question': [
    'committed',
    'shown',
    `${system}/2/0/16B3748`,
    `commits:${system}/2/0/16B3748:0/16B3000:750`,
    `fate:${system}/2/0/16B3748`,
    'staleness:2000',
    'standbys',
    'open',
    'defaults',
    `defaults-stamp:${wallMs * 1_000}`,
  ].map((about) => ({ database, about })),
  position: [`${system}/2/0/16B3748`],
  'commit question': [
    {
      wanted: { system, timeline: 2, lsn: 0x1_016b_3748n },
      replayed: 0x16b_3000n,
      endedBelow: 750n,
    },
  ],
  commits: [
    { flushed: 0x1_016b_3748n, isSlowToFlush: true, ids: [750n, 752n] },
    { flushed: 0x16b_3748n, isSlowToFlush: false, ids: [] },
  ],
  standbys: [
    { answer: 'none' },
    { answer: { flushed: 0x1_016b_3748n, confirmed: 0x16b_3000n, isStalled: true } },
    { answer: { flushed: 0x16b_3748n, confirmed: 0x16b_3748n, isStalled: false } },
  ],
  'server defaults': [
    new Map([
      ['TimeZone', 'Europe/Vienna'],
      ['app.tenant', 'a b&c'],
    ]),
  ],
  'consensus frame': everyForm(anyFrame).map((frame) => ({ group: 'ab'.repeat(16), frame })),
  'coordination command': everyForm(anyCommand),
  'coordination state': everyForm(anyState),
  'messages frame': [
    { run, kind: 'message', part },
    {
      run,
      kind: 'message',
      part: { ...part, kind: 'request', bodyBytes: 9, offset: 4, firstSentTo: 6 },
    },
    {
      run,
      kind: 'message',
      part: { ...part, kind: 'reply', queue: 1, type: '', answers: id, failure },
    },
    {
      run,
      kind: 'confirmation',
      confirmation: {
        run: 6,
        queue: 2,
        upTo: 5,
        failures: [{ sequence: 4, failure }],
        hasAll: true,
      },
    },
    { run, kind: 'question', question: { ...id, from: 3 } },
    { run, kind: 'withdrawal', id },
  ],
  'message body': [{ body: undefined }, { body }, { body: 'hello' }, { body: { id: 7 } }],
  'local messages frame': [
    { head: { id: 1, call: 'request', to: 'db2', type: 'news', form: 1, timeoutMs: 500 }, body },
    { head: { id: 1, result: 'done', form: 1 }, body },
  ],
  'tunnel frame': [
    { kind: 'take', take: { id: 1, database: 'orders', access: 'write' } },
    { kind: 'failure', id: 1, code: 'ERR_OVERLOADED', message: 'busy' },
    { kind: 'take', take: { id: 2, database: 'orders', access: 'read', isReadOnly: true } },
    { kind: 'data', body },
    { kind: 'timed data', tookMs: 1.25, body },
    { kind: 'ifLevel', read: { messages: Buffer.from(body), history: `${system}/2` } },
    { kind: 'notLevel', body: new Uint8Array(0) },
    { kind: 'cancelled', body: new Uint8Array(0) },
    { kind: 'cancel', body: new Uint8Array(0) },
    { kind: 'release', body: new Uint8Array(0) },
    { kind: 'wanted', body: new Uint8Array(0) },
    { kind: 'pin', body: Uint8Array.of(1) },
    {
      kind: 'taken',
      taken: {
        id: 1,
        processId: 7,
        mayPin: true,
        isForSession: false,
        isShared: true,
        reported: new Map(),
        ...abilities,
      },
    },
    {
      kind: 'taken',
      taken: {
        id: 1,
        processId: 7,
        mayPin: false,
        isForSession: true,
        user: 'reports',
        isSingleUse: true,
        isDirect: true,
        allowsLongReads: true,
        database: { name: `${system}/orders`, oid: '16384' },
        reported: new Map([['TimeZone', 'UTC']]),
        ...abilities,
      },
    },
    { kind: 'server', server: { allowsLongReads: true } },
    { kind: 'server', server: { allowsLongReads: false } },
  ],
  'copy request': [
    framed({ id: 1, database, type: 'state', held: stamp, holdMs: 500, missed: [{ ...block }] }),
    framed({
      id: 2,
      database,
      ...block,
      type: 'block',
      hash,
      sequence: 7,
      mayWait: true,
      from: 0,
      mayCompress: true,
    }),
    framed({
      id: 3,
      database,
      type: 'state',
      held: stamp,
      holdMs: 500,
      missed: [],
      wantsLogEnd: true,
      isNext: true,
    }),
  ],
  'copy answer': [
    {
      message: {
        id: 1,
        type: 'changes',
        changes: [{ file: block.file, size: 3, blocks: [[0, hash]] }],
      },
      bytes: body,
    },
    framed({
      id: 1,
      type: 'state',
      stamp,
      description: { kind: 'duckdb', root: block.file, tables: {}, strict: false, duckdb: '2.0.0' },
      digest,
      relation: 'follows',
      freshMs: 3,
      mayTakeOver: true,
    }),
    framed({ id: 2, type: 'block', isCompressed: false }),
    framed({ id: 2, type: 'missing' }),
    framed({ id: 2, type: 'working' }),
    framed({ id: 2, type: 'error', code: 'ERR_FOLLOW', message: 'busy', nextStep: 'Try again.' }),
    framed({
      id: 3,
      type: 'state',
      stamp,
      description: {
        kind: 'duckdb',
        root: block.file,
        tables: {},
        strict: false,
        duckdb: '2.0.0',
        archive: { url: archiveUrl, keepMs: 86_400_000 },
      },
      digest,
      relation: 'follows',
      freshMs: 3,
      queuedMs: 1.5,
    }),
    framed({
      id: 4,
      type: 'state',
      stamp,
      description: {
        kind: 'folder',
        root: 'films',
        tables: { '*': { convertText: true }, notes: { convertText: false } },
        strict: false,
        duckdb: '2.0.0',
      },
      digest,
      relation: 'follows',
      freshMs: 3,
    }),
  ],
  'takeover question': [
    framed({ type: 'log', database, place }),
    framed({ type: 'state', database, run: plan, sequence: 7 }),
    framed({ type: 'poll', database }),
    framed({ type: 'reach', database, writer: one.peerId }),
  ],
  'takeover answer': [
    framed({ type: 'held', sequence: 7, place }),
    framed({ type: 'rival', epoch: 2, sequence: 7, capacity: 1, roundTripMs: 0.5 }),
    framed({ type: 'refused', reason: 'another epoch' }),
    framed({ type: 'sound', hasLease: true }),
  ],
  'writer record': [
    {
      epoch: 3,
      writer: { peerId: one.peerId, name: 'db1' },
      follower: { peerId: two.peerId, name: 'db2' },
      policy: { isAutomatic: true, isSynchronous: true, blocksAlone: false },
      isChallenged: false,
      cuts: [{ epoch: 2, run: plan, sequence: 7, mark, nextEpoch: 3, isLossless: true }],
    },
  ],
  'handover question': [
    { database, ask: 'prepare' },
    { database, ask: 'pause' },
    { database, ask: 'cancel' },
    { database, ask: 'commit', id: plan },
    { database, ask: 'take', isRepeat: false },
  ],
  'handover answer': [
    { type: 'working' },
    { type: 'done' },
    { type: 'refused' },
    { type: 'prepared', stamp },
    { type: 'paused', stamp, id: plan },
  ],
  'lock request': [
    { id: 1, session: 2, ask: 'lock', database, lock },
    { id: 1, session: 2, ask: 'try', database, lock },
    { id: 1, session: 2, ask: 'unlock', locks: [lock] },
    { id: 1, session: 2, ask: 'check' },
    { id: 1, session: 2, ask: 'lock', database, lock: { ...lock, key: `pg_temp_${plan}` } },
  ],
  'lock answer': [
    { id: 1, session: 2, outcome: 'done', reason: '' },
    { id: 1, session: 2, outcome: 'refused', reason: 'the writes move', mayRetry: true },
  ],
  'client question': [
    { ask: 'cancel', processId: 7, key: plan },
    { ask: 'role', database, name: 'reports' },
    { ask: 'code', database },
    { ask: 'session', database, processId: 7 },
    { ask: 'end', processId: 7, key: plan },
  ],
  'client answer': [
    { isCancelled: true, role: { nodeRole: 'mesh', isOtherRole: true } },
    { isCancelled: null, role: null, codeVersion: plan },
    { isCancelled: null, role: null, session: { role: 'reports', key: plan } },
    { isCancelled: null, role: null, session: { role: null, key: plan } },
    { isCancelled: null, role: null, session: null },
  ],
  'copy status': [
    {
      copies: [
        {
          database,
          part: 'source',
          activity: 'serving',
          identity: system,
          epoch: 2,
          sequence: 7,
          lagMs: null,
          progress: null,
          sentBytes: 287,
          receivedBytes: 0,
          diskBytes: 4_096,
          problem: null,
          archive: {
            url: archiveUrl,
            hasState: true,
            ageMs: 1_500,
            sentBytes: 287,
            problem: { reason: 'the bucket is full', nextStep: 'Free some space.' },
          },
        },
      ],
    },
  ],
  'database finding': [
    { state: 'served', isOfPrimary: true, system, hasServerRoles: true },
    ...(['misnamed', 'closed', 'surplus', 'unknown', 'missing'] as const).map((state) => ({
      state,
      isOfPrimary: false,
      system: '',
      hasServerRoles: false,
    })),
  ],
  'path check question': [null],
  'path check answer': [
    { natHost: '192.0.2.7', isUndialable: true, dropsLargeTcp: false, dropsLargeUdp: true },
    { natHost: null, isUndialable: false, dropsLargeTcp: true, dropsLargeUdp: false },
  ],
  'steering question': [
    { ask: 'list' },
    { ask: 'end', id: '7' },
    { ask: 'pause', order },
    { ask: 'orders', orders: [{ ...order, leftMs: 0 }] },
  ],
  'steering answer': [
    {
      clients: [
        {
          id: '7',
          address: '10.0.0.9:50412',
          database,
          role: 'reports',
          application: 'psql',
          state: 'active',
          waitingMs: null,
          isPinned: true,
          connectedWallMs: wallMs,
          isProved: true,
          server: 'db2:5432',
          processId: 4_711,
        },
      ],
      pools: [
        {
          database,
          server: 'db2:5432',
          role: 'reports',
          active: 1,
          idle: 2,
          pinned: 3,
          waiting: 4,
          longestWaitMs: 5,
          budget: 20,
        },
      ],
      isPaused: true,
      isRefused: false,
    },
    { clients: [], pools: [], isPaused: false, isRefused: true },
  ],
  'protocol name': PROTOCOLS,
}
