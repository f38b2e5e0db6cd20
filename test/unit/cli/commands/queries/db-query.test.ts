import { describe, expect, it, vi } from 'vitest'
import { typed } from '../../../../../src/query-protocol/core/query-value.ts'
import { ClientQueryResult } from '../../../../../src/client/query-result.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import {
  encodeColumnsBatch,
  encodeColumnsHeader,
} from '../../../../../src/query-protocol/results/columns-format.ts'
import { field, fixed, texts } from '../../../query-protocol/results/sample-columns.ts'
import {
  FakeProcess,
  fakeResult,
  type Outcome,
  forwardRoute,
  localRoute,
} from '../../fake-context.ts'

const columns = [
  { name: 'id', type: 'BIGINT' },
  { name: 'name', type: 'VARCHAR' },
]
const batches = [
  [
    [1n, 'Ada'],
    [9007199254740993n, null],
  ],
  [[3n, 'a "b", c']],
]
const people = (): ReturnType<typeof fakeResult> => fakeResult({ columns, batches })

describe('db:query formats', () => {
  it('writes JSON lines with every digit to a pipe', async () => {
    const process = new FakeProcess({ query: () => Promise.resolve(people()) })
    expect(await process.run('db:query', 'users', 'SELECT 1')).toEqual({
      code: 0,
      stderr: '',
      stdout:
        '{"id":1,"name":"Ada"}\n{"id":9007199254740993,"name":null}\n{"id":3,"name":"a \\"b\\", c"}\n',
    })
    expect(process.clientsClosed).toBe(1)
  })

  it.each([
    [['a', null], /last nulls/],
    [['', null, null], /last nulls/],
    [['', 'a'], /empty texts/],
    [['', null, 'a', null], /^$/],
    [['a'], /^$/],
  ])('warns only if an import would change the single CSV column %j', async (values, warning) => {
    const result = fakeResult({ columns: columns.slice(1), batches: [values.map((one) => [one])] })
    const process = new FakeProcess({ query: () => Promise.resolve(result) })
    const { code, stderr } = await process.run('db:query', 'users', 'FROM t', '--format', 'csv')
    expect([code, stderr]).toEqual([0, expect.stringMatching(warning)])
  })

  it('draws a table on a terminal', async () => {
    const { stdout, stderr } = await new FakeProcess({
      terminal: true,
      query: () => Promise.resolve(people()),
    }).run('db:query', 'users', 'SELECT 1')
    expect(stdout).toBe(
      [
        '┌──────────────────┬──────────┐',
        '│               id │ name     │',
        '├──────────────────┼──────────┤',
        '│                1 │ Ada      │',
        '│ 9007199254740993 │ NULL     │',
        '│                3 │ a "b", c │',
        '└──────────────────┴──────────┘\n',
      ].join('\n'),
    )
    expect(stderr).toMatch(/^3 rows in \d+ms\n$/)
  })

  it.each([
    [
      'json',
      '[\n{"id":1,"name":"Ada"},\n{"id":9007199254740993,"name":null},\n{"id":3,"name":"a \\"b\\", c"}\n]\n',
    ],
    ['csv', 'id,name\n1,Ada\n9007199254740993,\n3,"a ""b"", c"\n'],
  ])('writes %s', async (format, stdout) => {
    expect(
      await new FakeProcess({ query: () => Promise.resolve(people()) }).run(
        'db:query',
        'users',
        'SELECT 1',
        '--format',
        format,
      ),
    ).toEqual({ code: 0, stderr: '', stdout })
  })

  it.each([
    ['json', '[]\n'],
    ['jsonl', ''],
    ['csv', 'n\n'],
    ['table', '┌───┐\n│ n │\n├───┤\n└───┘\n'],
  ])('writes an empty result as %s', async (format, stdout) => {
    expect(
      (
        await new FakeProcess({ query: () => Promise.resolve(fakeResult({})) }).run(
          'db:query',
          'users',
          'SELECT 1',
          '--format',
          format,
        )
      ).stdout,
    ).toBe(stdout)
  })

  it('writes Arrow to a pipe, but not to a terminal', async () => {
    const arrow = [new Uint8Array([1, 2]), new Uint8Array([255])]
    const process = new FakeProcess({ query: () => Promise.resolve(fakeResult({ arrow })) })
    await process.run('db:query', 'users', 'SELECT 1', '--format', 'arrow')
    expect(Buffer.concat(process.stdout.chunks)).toEqual(Buffer.from([1, 2, 255]))
    expect(
      await new FakeProcess({ terminal: true }).run(
        'db:query',
        'users',
        'SELECT 1',
        '--format',
        'arrow',
      ),
    ).toMatchObject({ code: 2, stdout: '' })
  })

  it('has decimals as numbers on request, and sums always', async () => {
    const price = field('price', 'DECIMAL(18,3)', { kind: 'decimal', precision: 18, scale: 3 })
    const total = field('total', 'HUGEINT', { kind: 'utf8' })
    const write = async (...args: string[]): Promise<string> => {
      const columns = [fixed(BigInt64Array.of(12_340n, 0n), [true]), texts(['180'])]
      const bytes = encodeColumnsBatch([price, total], columns, 1)
      const result = new ClientQueryResult({
        format: 'columns',
        header: encodeColumnsHeader([price, total]),
        route: null,
        trailer: () => null,
        batches: (async function* () {
          yield await Promise.resolve({ bytes, rows: 1 })
        })(),
      })
      const process = new FakeProcess({ query: () => Promise.resolve(result) })
      return (await process.run('db:query', 'users', 'SELECT 1', ...args)).stdout
    }
    expect(await write()).toBe('{"price":"12.340","total":180}\n')
    expect(await write('--decimals', 'number')).toBe('{"price":12.340,"total":180}\n')
  })

  it('numbers columns that share a name, and writes values that JSON lacks as texts', async () => {
    const result = fakeResult({
      columns: [
        { name: 'a', type: 'DOUBLE' },
        { name: 'a', type: 'BLOB' },
        { name: 'b', type: 'STRUCT' },
        { name: 'c', type: 'DECIMAL(5,2)' },
      ],
      batches: [[[Number.NaN, new Uint8Array([0, 255]), { x: [1n, null], y: true }, '12.50']]],
    })
    const { stdout } = await new FakeProcess({ query: () => Promise.resolve(result) }).run(
      'db:query',
      'users',
      'SELECT 1',
    )
    expect(stdout).toBe('{"a":"NaN","a_1":"\\\\x00ff","b":{"x":[1,null],"y":true},"c":"12.50"}\n')
    expect(JSON.parse(stdout)).toMatchObject({ a_1: '\\x00ff' })
    const csv = await new FakeProcess({
      query: () =>
        Promise.resolve(
          fakeResult({
            columns: [
              { name: 'a', type: 'INTEGER' },
              { name: 'a', type: 'INTEGER' },
              { name: 'b,c', type: 'INTEGER' },
            ],
          }),
        ),
    }).run('db:query', 'users', 'SELECT 1', '--format', 'csv')
    expect(csv.stdout).toBe('a,a_1,"b,c"\n')
    const { stdout: help } = await new FakeProcess().run('db:query', '--help')
    expect(help).toMatch(/a,\s+a_1/)
  })
})

describe('db:query tables', () => {
  it('cut values to fit the terminal and report how many', async () => {
    const result = fakeResult({
      columns,
      batches: [
        [
          [1n, 'x'.repeat(50)],
          [2n, '日本語'.repeat(10)],
        ],
      ],
    })
    const { stdout, stderr } = await new FakeProcess({
      terminal: true,
      columns: 40,
      query: () => Promise.resolve(result),
    }).run('db:query', 'users', 'SELECT 1')
    expect(stdout).toBe(
      [
        '┌────┬─────────────────────────────────┐',
        '│ id │ name                            │',
        '├────┼─────────────────────────────────┤',
        `│  1 │ ${'x'.repeat(30)}… │`,
        `│  2 │ ${'日本語'.repeat(5)}… │`,
        '└────┴─────────────────────────────────┘\n',
      ].join('\n'),
    )
    expect(stderr).toContain(
      '2 values were cut to fit the terminal. Add --format jsonl to see them in full.\n',
    )
  })

  it('do not cut values in a pipe', async () => {
    const result = fakeResult({ columns, batches: [[[1n, 'x'.repeat(200)]]] })
    expect(
      (
        await new FakeProcess({ query: () => Promise.resolve(result) }).run(
          'db:query',
          'users',
          'SELECT 1',
          '--format',
          'table',
        )
      ).stdout,
    ).toContain('x'.repeat(200))
  })

  it('escape control characters', async () => {
    const result = fakeResult({ columns, batches: [[[1n, '\u001b[2Ja\nb\u202e']]] })
    const { stdout } = await new FakeProcess({
      terminal: true,
      query: () => Promise.resolve(result),
    }).run('db:query', 'users', 'SELECT 1')
    expect(stdout).toContain('\\u001b[2Ja\\nb\\u202e')
    expect(stdout).not.toContain('\u001b')
  })

  it('stream after the first thousand rows, which set the column widths', async () => {
    const rows = (from: number): Array<[bigint, string]> =>
      Array.from({ length: 1_000 }, (_, index) => [BigInt(from + index), 'a'])
    const result = fakeResult({ columns, batches: [rows(0), rows(1_000), rows(10_000_000)] })
    const process = new FakeProcess({ query: () => Promise.resolve(result), closesAfterWrites: 1 })
    const { code, stdout } = await process.run('db:query', 'users', 'SELECT 1', '--format', 'table')
    expect(code).toBe(0)
    expect(stdout.split('\n').length).toBeGreaterThan(1_000)
    expect([result.pulled(), result.wasLeft()]).toEqual([2, true])
  })
})

describe('db:query and the route', () => {
  it('reports a forwarded query and the failures before it in one line', async () => {
    const { stderr } = await new FakeProcess({
      query: () => Promise.resolve(fakeResult({ route: forwardRoute })),
    }).run('db:query', 'users', 'SELECT 1')
    expect(stderr).toBe(
      'Query forwarded to remote1 (45ms latency) after remote2 failed: connection refused (ERR_PEER_UNREACHABLE)\n',
    )
    const clean = fakeResult({ route: { ...forwardRoute, failedAttempts: [] } })
    expect(
      (
        await new FakeProcess({ query: () => Promise.resolve(clean) }).run(
          'db:query',
          'users',
          'SELECT 1',
        )
      ).stderr,
    ).toBe('Query forwarded to remote1 (45ms latency)\n')
  })

  it('reports an overloaded node that answered after refusing', async () => {
    const refusal = {
      peerId: forwardRoute.executedBy.peerId,
      name: 'remote1',
      code: 'ERR_OVERLOADED',
      message: 'CPU 90% exceeds threshold 80%',
    }
    const say = async (
      failedAttempts: typeof forwardRoute.failedAttempts,
      ...args: string[]
    ): Promise<string> =>
      (
        await new FakeProcess({
          query: () => Promise.resolve(fakeResult({ route: { ...forwardRoute, failedAttempts } })),
        }).run('db:query', 'users', 'SELECT 1', ...args)
      ).stderr
    expect(await say([refusal])).toBe(
      'Query forwarded to remote1 (45ms latency), although overloaded, because no other node answered\n',
    )
    expect(await say([refusal, ...forwardRoute.failedAttempts])).toBe(
      'Query forwarded to remote1 (45ms latency), although overloaded, because no other node answered; remote2 failed: connection refused (ERR_PEER_UNREACHABLE)\n',
    )
    expect(await say([refusal], '--verbose')).toContain(
      'Routing Decision: Forwarded to remote1, although overloaded\n',
    )
  })

  it('warns if the local node ran the query although overloaded', async () => {
    const route = {
      ...localRoute,
      decision: 'local-overloaded' as const,
      reason: 'Local CPU 85% exceeds threshold 80%',
    }
    const { stderr } = await new FakeProcess({
      query: () => Promise.resolve(fakeResult({ route })),
    }).run('db:query', 'users', 'SELECT 1')
    expect(stderr).toBe(
      'warning: the query ran on local1 although it is overloaded: Local CPU 85% exceeds threshold 80%\n',
    )
  })

  it.each([[], ['--verbose']])(
    'warns when it ran here since no peer could answer, and does not call the node overloaded (%s)',
    async (...args: string[]) => {
      const route = {
        ...localRoute,
        failedAttempts: [
          {
            peerId: 'r',
            name: 'remote2',
            code: 'ERR_PEER_UNREACHABLE',
            message: 'connection refused',
          },
        ],
      }
      const { stderr } = await new FakeProcess({
        query: () => Promise.resolve(fakeResult({ route })),
      }).run('db:query', 'users', 'SELECT 1', ...args)
      expect(stderr).toContain(
        'warning: no peer could answer, so the query ran on local1: remote2 failed: connection refused (ERR_PEER_UNREACHABLE)\n',
      )
      expect(stderr).not.toContain('overloaded')
    },
  )

  it('reports the whole decision with --verbose', async () => {
    const process = new FakeProcess({
      query: () => Promise.resolve(fakeResult({ route: forwardRoute, batches: [[[1]]] })),
      control: () => ({ thresholds: { cpuPercent: 80, memoryPercent: 90, latencyMs: 200 } }),
    })
    const { stderr, stdout } = await process.run('db:query', 'users', ' SELECT\n  1 ', '--verbose')
    expect(stdout).toBe('{"n":1}\n')
    expect(stderr).toBe(
      [
        'Statement: SELECT 1',
        'Routing Decision: Forwarded to remote1',
        'Reason: Local CPU 85% exceeds threshold 80%',
        'Latency: 45ms',
        'Protocol: /reedbase/query/1.0',
        'Strategy: nearest, decided in 1,235µs',
        'Failed attempt: remote2: connection refused (ERR_PEER_UNREACHABLE)',
        'Candidates:',
        '  remote1: chosen (CPU 20%, memory 40%, 1 in flight, latency 45ms, score 90.4)',
        '  remote3: not ready (CPU –, memory –, 0 in flight, latency –)',
        'Time: 20ms = query 7ms + network 13ms; first answer after 10ms',
        'Rows: 1',
        'Load of remote1 afterwards: CPU 21% (threshold 80%), memory 40% (threshold 90%), 0 in flight\n',
      ].join('\n'),
    )
    expect(process.queries[0]?.options.explain).toBe(true)
  })

  it.each([
    ['ran here', { ...localRoute, latencyMs: 2 }, 'query 7ms + other 13ms'],
    ['was forwarded on a long way', forwardRoute, 'query 7ms + network 13ms'],
    [
      'was forwarded on a short one',
      { ...forwardRoute, latencyMs: 2 },
      'query 7ms + network 2ms + other 11ms',
    ],
    [
      'was forwarded on one that is not measured',
      { ...forwardRoute, latencyMs: null },
      'query 7ms + other 13ms',
    ],
  ])('counts network time only for a remote node: a query that %s', async (_what, route, parts) => {
    const { stderr } = await new FakeProcess({
      query: () => Promise.resolve(fakeResult({ route, batches: [[[1]]] })),
    }).run('db:query', 'users', 'SELECT 1', '--verbose')
    expect(stderr).toContain(`Time: 20ms = ${parts}; first answer`)
  })

  it('writes the decision as JSON with --explain', async () => {
    const { stderr } = await new FakeProcess({
      query: () => Promise.resolve(fakeResult({ route: { ...forwardRoute, failedAttempts: [] } })),
    }).run('db:query', 'users', 'SELECT 1', '--explain')
    expect(JSON.parse(stderr.split('\n')[0] ?? '')).toEqual({ ...forwardRoute, failedAttempts: [] })
  })
})

describe('db:query without a database', () => {
  const ask = async (
    databases: readonly string[],
    args: readonly string[],
  ): Promise<[Outcome, FakeProcess['queries']]> => {
    const process = new FakeProcess({
      stdin: 'SELECT 3',
      control: ({ method }) =>
        method === 'databases' ? databases.map((name) => ({ name })) : undefined,
      query: () => Promise.resolve(people()),
    })
    return [await process.run('db:query', ...args), process.queries]
  }

  it.each([
    [['SELECT 1'], 'SELECT 1'],
    [['-- report\nSELECT 2'], '-- report\nSELECT 2'],
    [[], 'SELECT 3'],
    [['-'], 'SELECT 3'],
  ])('takes the only one of the mesh: %j', async (args, sql) => {
    const [{ code }, queries] = await ask(['shop'], args)
    expect(code).toBe(0)
    expect(queries).toMatchObject([{ sql, options: { database: 'shop' } }])
  })

  it('lists several, and says how to get one', async () => {
    const [several] = await ask(['shop', 'users'], ['SELECT 1'])
    expect(several).toMatchObject({
      code: 2,
      stderr:
        'error: no database is named, and there are several: shop, users (ERR_OPTION_INVALID)\nnext: Name one of them, such as shop.\n',
    })
    const [none] = await ask([], ['SELECT 1'])
    expect(none.stderr).toContain('rdb start ./data')
  })
})

describe('db:query input', () => {
  it('passes all options to the client', async () => {
    const process = new FakeProcess({ query: () => Promise.resolve(people()) })
    await process.run(
      'db:query',
      'users',
      'SELECT ?',
      '-p',
      '5',
      '-p',
      'five',
      '-p',
      '"5"',
      '-p',
      '9007199254740993',
      '-p',
      'null',
      '-p',
      '1.5',
      '-p',
      'true',
      '-p',
      '[1]',
      '-p',
      '007',
      '--priority',
      'high',
      '--timeout',
      '2m',
      '--node',
      'h:1',
      '--data-dir',
      'd',
    )
    expect(process.connects).toMatchObject([
      { dataDir: '/nil/d', node: 'h:1', keyringDir: '/nil/d', timeoutMs: 120_000 },
    ])
    // Connecting reads the fake clock twice, and that time is subtracted.
    expect(process.queries[0]).toMatchObject({
      sql: 'SELECT ?',
      options: {
        database: 'users',
        priority: 'high',
        timeoutMs: 119_980,
        parameters: [5, 'five', '5', 9007199254740993n, null, 1.5, true, '[1]', '007'],
      },
    })
  })

  it.each([
    ['12.340::DECIMAL(18,3)', typed('DECIMAL(18,3)', '12.340')],
    ['2024-05-06::date', typed('date', '2024-05-06')],
    ['null::DATE', typed('DATE', null)],
    ['"null"::VARCHAR', typed('VARCHAR', 'null')],
    [
      '2024-05-06 07:08:09+02::TIMESTAMP WITH TIME ZONE',
      typed('TIMESTAMP WITH TIME ZONE', '2024-05-06 07:08:09+02'),
    ],
    ['"::TEXT', typed('TEXT', '"')],
    ['\\x00ff::BLOB', typed('BLOB', '\\x00ff')],
    [
      '[1, 12345678901234567890.50, null, "a"]::DECIMAL(38,2)[]',
      typed('DECIMAL(38,2)[]', ['1', '12345678901234567890.50', null, 'a']),
    ],
    [
      '{"a b": [true]}::STRUCT("a b" BOOLEAN[1])',
      typed('STRUCT("a b" BOOLEAN[1])', { 'a b': [true] }),
    ],
    ['{"x": 1}::MAP(VARCHAR, INTEGER)', typed('MAP(VARCHAR, INTEGER)', { x: '1' })],
    ['fe80::1', 'fe80::1'],
    ['std::vector', 'std::vector'],
    ['"fe80::date"', 'fe80::date'],
    ['a::', 'a::'],
    ['::', '::'],
    ['a::DATE b', 'a::DATE b'],
    ['[1', '[1'],
  ])('--param %s', async (text, value) => {
    const process = new FakeProcess({ query: () => Promise.resolve(people()) })
    await process.run('db:query', 'users', 'SELECT ?', '--param', text)
    expect(process.queries[0]?.options.parameters).toStrictEqual([value])
  })

  it('--param refuses a list that is not JSON', async () => {
    const process = new FakeProcess({ query: () => Promise.resolve(people()) })
    const { code, stderr } = await process.run(
      'db:query',
      'users',
      'SELECT ?',
      '--param',
      '1, 2::BIGINT[]',
    )
    expect([code, process.connects]).toEqual([2, []])
    expect(stderr).toContain('is not JSON')
  })

  it.each([
    [['db:query', 'users']],
    [['db:query', 'users', '-']],
    [['db:query', 'users', '--file', '-']],
  ])('%j reads the standard input', async (args: string[]) => {
    const process = new FakeProcess({ stdin: 'SELECT 2', query: () => Promise.resolve(people()) })
    await process.run(...args)
    expect(process.queries[0]?.sql).toBe('SELECT 2')
  })

  it.each([
    [['db:query', 'users'], 'there is no SQL to run'],
    [['db:query', 'users', ' '], 'the SQL is empty'],
    [['db:query', 'users', 'SELECT 1', '--file', 'x.sql'], 'both as an argument and with --file'],
    [['db:query', 'users', '--file', 'missing.sql'], '--file missing.sql cannot be read'],
    [
      ['db:query', 'users', 'SELECT 1', '--timeout', '5'],
      '--timeout "5" is not a duration from 1ms to 24h',
    ],
  ])('%j is refused before the node is asked', async (args: string[], message) => {
    const process = new FakeProcess({ terminal: true })
    const { code, stderr } = await process.run(...args)
    expect([code, process.connects]).toEqual([2, []])
    expect(stderr).toContain(message)
  })
})

describe('db:query failures', () => {
  it('suggests --node if no node is running, unless the error has its own next step', async () => {
    const lost = (init: { readonly nextStep?: string }): Promise<Outcome> =>
      new FakeProcess({
        connect: () => {
          throw new MeshError('ERR_NO_NODE', 'no node runs here', init)
        },
      }).run('db:query', 'users', 'SELECT 1')
    expect(await lost({})).toMatchObject({
      code: 3,
      stderr:
        'error: no node runs here (ERR_NO_NODE)\nnext: Start a node with rdb start, restart the last one with rdb restart, or point --data-dir or --node at a running one.\n',
    })
    expect((await lost({ nextStep: 'Wake it.' })).stderr).toContain('next: Wake it.\n')
  })

  it.each([
    ['a space', '-- monthly report\nSELECT 1'],
    ['no space', '--report\nSELECT 1'],
    ['a block', '/* report */ SELECT 1'],
  ])('runs SQL that begins with a comment: %s', async (_what, sql) => {
    const process = new FakeProcess({ query: () => Promise.resolve(people()) })
    const text = '-- a text'
    expect(await process.run('db:query', 'users', '-p', text, sql, '--format=csv')).toMatchObject({
      code: 0,
    })
    await process.run('db:query', 'users', '--transaction', sql, sql)
    expect(process.queries.map((query) => query.sql)).toEqual([sql, sql, sql])
    expect(process.queries[0]?.options.parameters).toEqual([text])
  })

  it('points at a syntax error', async () => {
    const sql = 'SELECT id,\n\tnope\nFROM users'
    const error = new MeshError('ERR_SQL', 'Binder Error: column "nope" not found', {
      details: { position: sql.indexOf('nope') },
    })
    expect(
      await new FakeProcess({ query: () => Promise.reject(error) }).run('db:query', 'users', sql),
    ).toEqual({
      code: 1,
      stdout: '',
      stderr:
        'line 2:  nope\n         ^\nerror: Binder Error: column "nope" not found (ERR_SQL)\nnext: Correct the statement; the message comes from the engine.\n',
    })
  })

  it.each([
    ['ERR_QUERY_TIMEOUT', 4],
    ['ERR_NO_HEALTHY_PEER', 3],
    ['ERR_DATABASE_UNKNOWN', 2],
    ['ERR_READ_ONLY', 1],
  ] as const)('%s is exit code %d', async (errorCode, code) => {
    const process = new FakeProcess({
      query: () => Promise.reject(new MeshError(errorCode, 'so it is')),
    })
    expect(await process.run('db:query', 'users', 'SELECT 1')).toMatchObject({ code, stdout: '' })
    expect(process.clientsClosed).toBe(1)
  })

  it('names the given time limit in a timeout', async () => {
    const process = new FakeProcess({
      query: () =>
        Promise.reject(
          new MeshError('ERR_QUERY_TIMEOUT', 'no complete answer within 1970 ms', {
            details: { started: 'unknown' },
          }),
        ),
    })
    expect((await process.run('db:query', 'users', 'SELECT 1', '--timeout', '2s')).stderr).toMatch(
      /^error: no complete answer within 2s \(ERR_QUERY_TIMEOUT\)\nnext: Allow more time with --timeout/,
    )
  })

  it('reports where a query that never started was waiting', async () => {
    const process = new FakeProcess({
      query: () =>
        Promise.reject(
          new MeshError('ERR_QUERY_TIMEOUT', 'the deadline passed after 1970 ms in the queue', {
            details: { started: 'no' },
          }),
        ),
    })
    expect(
      (await process.run('db:query', 'users', 'SELECT 1', '--timeout', '2s')).stderr,
    ).toContain('1970 ms in the queue (ERR_QUERY_TIMEOUT)')
  })

  it('exits with 3 if Ctrl-C leaves the outcome of a write open', async () => {
    const process: FakeProcess = new FakeProcess({
      query: () => {
        process.signal('SIGINT')
        return Promise.reject(new MeshError('ERR_QUERY_AMBIGUOUS', 'not confirmed'))
      },
    })
    const { code, stderr } = await process.run('db:query', 'users', 'DELETE FROM t')
    expect([code, stderr]).toEqual([
      3,
      expect.stringContaining('not confirmed (ERR_QUERY_AMBIGUOUS)'),
    ])
  })

  it('cancels at the first Ctrl-C and exits at the second', async () => {
    const process: FakeProcess = new FakeProcess({
      query: (_, { signal }) =>
        new Promise((_resolve, reject) => {
          signal?.addEventListener('abort', () => {
            process.signal('SIGINT')
            reject(new MeshError('ERR_QUERY_CANCELLED', 'cancelled'))
          })
          process.signal('SIGINT')
        }),
    })
    expect(await process.run('db:query', 'users', 'SELECT 1')).toEqual({
      code: 130,
      stdout: '',
      stderr: 'Query cancelled.\n',
    })
    expect([process.exits, process.clientsClosed, process.listensForSignals]).toEqual([
      ['SIGINT'],
      1,
      false,
    ])
  })

  it('cancels silently if the reader closes stdout', async () => {
    const result = fakeResult({ batches: [[[1]], [[2]], [[3]]] })
    const process = new FakeProcess({ closesAfterWrites: 1, query: () => Promise.resolve(result) })
    expect(await process.run('db:query', 'users', 'SELECT 1')).toMatchObject({
      code: 0,
      stderr: '',
    })
    expect([result.pulled(), result.wasLeft(), process.clientsClosed]).toEqual([2, true, 1])
  })

  it('keeps the rows before a failure and reports it', async () => {
    const result = fakeResult({ batches: [[[1]]] })
    const broken = {
      ...result,
      async *[Symbol.asyncIterator]() {
        yield* result
        throw new MeshError('ERR_QUERY_BROKEN', 'remote1 went away after 1 row')
      },
    }
    expect(
      await new FakeProcess({ query: () => Promise.resolve(broken) }).run(
        'db:query',
        'users',
        'SELECT 1',
      ),
    ).toMatchObject({
      code: 3,
      stdout: '{"n":1}\n',
      stderr: expect.stringContaining('after 1 row (ERR_QUERY_BROKEN)') as string,
    })
  })
})

describe('db:query progress', () => {
  it('appears on a terminal for a long query and disappears before the rows', async () => {
    vi.useFakeTimers()
    try {
      const { promise, resolve } = Promise.withResolvers<ReturnType<typeof fakeResult>>()
      const process = new FakeProcess({ terminal: true, query: () => promise })
      const outcome = process.run('db:query', 'users', 'SELECT 1')
      // The fake clock advances 10 ms per reading, so 60 ticks show the line.
      await vi.advanceTimersByTimeAsync(60 * 200)
      expect(process.stderr.text()).toMatch(/\r\u001b\[K5\d\dms, no rows yet, Ctrl-C cancels/)
      resolve(people())
      const { stderr } = await outcome
      expect(stderr).toMatch(/cancels\r\u001b\[K3 rows in .*\n$/)
      await vi.advanceTimersByTimeAsync(60 * 200)
      expect(process.stderr.text()).toBe(stderr)
    } finally {
      vi.useRealTimers()
    }
  })
})

describe('db:query --transaction', () => {
  const two = ['db:query', 'users', '--transaction', 'UPDATE a SET n = 1', 'DELETE FROM b'] as const

  it.each([
    [['SELECT 1', 'DELETE FROM b'], 1, /^error: .* rolled back \(ERR_OUTPUT\)/],
    [['users: SELECT 1'], 0, /^warning: .* rolled back\n$/],
    [['--read-only', 'SELECT 1'], 0, /^$/],
  ])('ends %j with exit code %i if the reader closes the output', async (args, code, stderr) => {
    const process = new FakeProcess({
      query: () => Promise.resolve(fakeResult({ batches: [[[1]]] })),
      closesAfterWrites: 0,
    })
    expect(await process.run('db:query', 'users', '--transaction', ...args)).toMatchObject({
      code,
      stderr: expect.stringMatching(stderr),
    })
    expect(process.transactions).toMatchObject([{ end: 'rollback' }])
  })

  it('runs all statements in order in one transaction and prints the results', async () => {
    const process = new FakeProcess({
      query: (sql) =>
        Promise.resolve(
          fakeResult({ columns: [{ name: 'sql', type: 'VARCHAR' }], batches: [[[sql]]] }),
        ),
    })
    expect(await process.run(...two, '--session', 's', '--priority', 'high')).toEqual({
      code: 0,
      stderr: '',
      stdout: '{"sql":"UPDATE a SET n = 1"}\n{"sql":"DELETE FROM b"}\n',
    })
    expect(process.transactions).toMatchObject([
      {
        database: 'users',
        end: 'commit',
        options: { readOnly: false, session: 's', priority: 'high' },
      },
    ])
    expect(process.transactions[0]?.options.timeoutMs).toBeLessThanOrEqual(30_000)
    expect(process.clientsClosed).toBe(1)
    const verbose = await new FakeProcess({ query: () => Promise.resolve(fakeResult({})) }).run(
      ...two,
      '--verbose',
      '--read-only',
    )
    expect(verbose.stderr).toMatch(/Committed 2 statements in \d+ms\n$/)
  })

  it('stops at the statement that fails and points at it', async () => {
    const process = new FakeProcess({
      query: (sql) =>
        sql.startsWith('DELETE')
          ? Promise.reject(new MeshError('ERR_SQL', 'no table b', { details: { position: 12 } }))
          : Promise.resolve(fakeResult({})),
    })
    const { code, stderr } = await process.run(...two, 'SELECT 1')
    expect([code, process.queries.length, process.transactions[0]?.end]).toEqual([1, 2, 'rollback'])
    expect(stderr).toContain('DELETE FROM b')
  })

  it('reports a rollback after Ctrl-C or a timeout', async () => {
    const fail = (
      code: 'ERR_QUERY_TIMEOUT' | 'ERR_QUERY_AMBIGUOUS' | 'ERR_QUERY_CANCELLED',
      isCancelled = false,
    ): Promise<Outcome> => {
      const process: FakeProcess = new FakeProcess({
        query: () => {
          if (isCancelled) process.signal('SIGINT')
          return Promise.reject(new MeshError(code, 'within 1970 ms'))
        },
      })
      return process.run(...two, '--timeout', '2s')
    }
    expect(await fail('ERR_QUERY_CANCELLED', true)).toMatchObject({
      code: 130,
      stderr: 'Transaction cancelled and rolled back.\n',
    })
    expect(await fail('ERR_QUERY_AMBIGUOUS', true)).toMatchObject({
      code: 130,
      stderr: 'Cancelled during the commit. Check whether the transaction took effect.\n',
    })
    expect(await fail('ERR_QUERY_TIMEOUT')).toMatchObject({
      code: 4,
      stderr: expect.stringContaining(
        'longer than 2s and was rolled back (ERR_QUERY_TIMEOUT)',
      ) as string,
    })
  })

  it.each([
    [['json'], [[{ n: 1 }], [{ n: 1 }]]],
    [
      ['json', 'SELECT 3'],
      [[{ n: 1 }], [{ n: 1 }], [{ n: 1 }]],
    ],
  ])('prints one JSON value: %j', async ([format, ...more], expected) => {
    const { stdout } = await new FakeProcess({
      query: () => Promise.resolve(fakeResult({ batches: [[[1]]] })),
    }).run(...two, ...more, '--format', format as string)
    expect(JSON.parse(stdout)).toEqual(expected)
  })

  it('separates several CSV results with an empty line', async () => {
    const process = (): FakeProcess =>
      new FakeProcess({ query: () => Promise.resolve(fakeResult({ batches: [[[1]]] })) })
    expect((await process().run(...two, '--format', 'csv')).stdout).toBe('n\n1\n\nn\n1\n')
    expect(
      (await process().run('db:query', 'users', '--transaction', 'SELECT 1', '--format', 'json'))
        .stdout,
    ).toBe('[\n{"n":1}\n]\n')
  })

  it.each([
    [['db:query', 'users', 'SELECT 1', 'SELECT 2'], /--transaction/],
    [['db:query', 'users', 'SELECT 1', '--read-only'], /--read-only needs --transaction/],
    [['db:query', 'users', '--transaction'], /a statement of the transaction is missing/],
    [
      ['db:query', 'users', '--transaction', 'SELECT 1', '--file', 'a.sql'],
      /--transaction does not take --file/,
    ],
    [
      ['db:query', 'users', '--transaction', 'SELECT ?', '--param', '1'],
      /--transaction does not take --param/,
    ],
    [
      ['db:query', 'users', '--transaction', 'SELECT 1', 'SELECT 2', '--format', 'arrow'],
      /can hold only one result/,
    ],
  ])('refuses %j', async (args, message) => {
    const { code, stderr } = await new FakeProcess({}).run(...args)
    expect([code, stderr]).toEqual([2, expect.stringMatching(message)])
  })
})
