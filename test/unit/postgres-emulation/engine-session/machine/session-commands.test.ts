import { describe, expect, it } from 'vitest'
import { typed } from '../../../../../src/query-protocol/core/query-value.ts'
import { client } from '../../../../support/postgres-messages.ts'
import { type FakeMesh, SessionTranscript } from '../../../../support/session-transcript.ts'

const mesh: FakeMesh = (sql) => ({
  columns: ['i'],
  rows: sql.includes('five') ? ['1', '2', '3', '4', '5'].map((value) => [value]) : [['1']],
})

function open(): { run(sql: string): string[]; session: SessionTranscript } {
  const session = new SessionTranscript(mesh)
  return { session, run: (sql) => session.send(client.query(sql)) }
}

// The lines are PostgreSQL 15's own.
describe('commands of a session', () => {
  it('keeps a local setting until the end of its pipeline', () => {
    const { run, session } = open()
    const steps = (sql: string) => [client.parse(sql), client.bind(), client.execute()]
    const lines = session.send(
      ...steps("SELECT set_config('app.tenant', '2', true)"),
      ...steps("SELECT current_setting('app.tenant')"),
      client.sync(),
    )
    expect(lines.filter((line) => line === 'DataRow 2')).toHaveLength(2)
    expect(run("SELECT current_setting('app.tenant')")).not.toContain('DataRow 2')
  })

  it('reads a cursor in portions', () => {
    const { run, session } = open()
    expect(run('declare x cursor for select 1')).toEqual(['ErrorResponse 25P01', 'ReadyForQuery I'])
    run('begin')
    expect(run('declare x no scroll cursor for select five')).toEqual([
      'CommandComplete DECLARE CURSOR',
      'ReadyForQuery T',
    ])
    expect(run('fetch forward 2 from x')).toEqual([
      'RowDescription i 23',
      'DataRow 1',
      'DataRow 2',
      'CommandComplete FETCH 2',
      'ReadyForQuery T',
    ])
    expect(run('move in x')).toEqual(['CommandComplete MOVE 1', 'ReadyForQuery T'])
    expect(
      session.send(
        client.parse('fetch all from "x"'),
        client.bind(),
        client.describePortal(),
        client.execute(),
        client.sync(),
      ),
    ).toEqual([
      'ParseComplete',
      'BindComplete',
      'RowDescription i 23',
      'DataRow 4',
      'DataRow 5',
      'CommandComplete FETCH 2',
      'ReadyForQuery T',
    ])
    expect(run('close x')).toEqual(['CommandComplete CLOSE CURSOR', 'ReadyForQuery T'])
    expect(run('fetch x')).toEqual(['ErrorResponse 34000', 'ReadyForQuery E'])
  })

  it('keeps a cursor WITH HOLD after its transaction', () => {
    const { run } = open()
    run('begin')
    run('declare h cursor with hold for select 1')
    run('declare x cursor for select 1')
    run('commit')
    expect(run('fetch all h')).toContain('CommandComplete FETCH 1')
    expect(run('fetch all x')).toContain('ErrorResponse 34000')
    expect(run('close all')).toEqual(['CommandComplete CLOSE CURSOR ALL', 'ReadyForQuery I'])
  })

  it('executes a prepared statement with expressions', () => {
    const { run, session } = open()
    expect(run('prepare a (int, text) as select $1 + 1, $2')).toEqual([
      'CommandComplete PREPARE',
      'ReadyForQuery I',
    ])
    expect(run("execute a (least(2, 3), 'x,y')")).toContain('CommandComplete SELECT 1')
    expect(session.work).toEqual(["open select CAST(least(2, 3) AS int) + 1, CAST('x,y' AS text)"])
    expect(run('execute a (1)')).toEqual(['ErrorResponse 42601', 'ReadyForQuery I'])
    expect(run('prepare a as select 1')).toEqual(['ErrorResponse 42P05', 'ReadyForQuery I'])
    expect(run('deallocate a')).toEqual(['CommandComplete DEALLOCATE', 'ReadyForQuery I'])
    expect(run('execute a (1, 2)')).toEqual(['ErrorResponse 26000', 'ReadyForQuery I'])
  })

  it('answers what pools send before the next client', () => {
    const { run } = open()
    expect(run('SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL;')).toEqual([
      'RowDescription i 2278',
      'DataRow 1',
      'CommandComplete SELECT 1',
      'CommandComplete CLOSE CURSOR ALL',
      'CommandComplete UNLISTEN',
      'CommandComplete RESET',
      'ReadyForQuery I',
    ])
    for (const [what, tag = what] of [['ALL'], ['PLANS'], ['SEQUENCES'], ['TEMPORARY', 'TEMP']])
      expect(run(`discard ${what}`)).toEqual([`CommandComplete DISCARD ${tag}`, 'ReadyForQuery I'])
    expect(run('discard x')).toEqual(['ErrorResponse 42601', 'ReadyForQuery I'])
  })

  it.each(['listen news', "notify news, 'a'"])('refuses %s', (sql) => {
    expect(open().run(sql)).toEqual(['ErrorResponse 0A000', 'ReadyForQuery I'])
  })

  it('reads points in time in the time zone of the session', () => {
    const TIMESTAMPTZ = 1184
    const seen: unknown[] = []
    const session = new SessionTranscript((_, parameters) => {
      seen.push(...parameters)
      return {}
    })
    session.send(client.query("set timezone = 'America/New_York'"))
    session.send(
      client.parse('insert into t values ($1)', '', [TIMESTAMPTZ]),
      client.bind({ values: ['2024-07-01 12:00'] }),
      client.execute(),
      client.sync(),
    )
    expect(seen).toEqual([typed('TIMESTAMP WITH TIME ZONE', '2024-07-01T16:00:00Z')])
  })

  it('answers settings, and reports those that clients follow', () => {
    const { run, session } = open()
    expect(run("set application_name = 'report'; show application_name")).toEqual([
      'CommandComplete SET',
      'RowDescription application_name 25',
      'DataRow report',
      'CommandComplete SHOW',
      'ParameterStatus application_name=report',
      'ReadyForQuery I',
    ])
    expect(run('show tables')).toContain('CommandComplete SHOW')
    expect(session.work).toEqual(['open show tables'])
  })

  it('forgets everything with DISCARD ALL', () => {
    const { run } = open()
    run('prepare a as select 1')
    run("set application_name = 'report'")
    expect(run('discard all')).toEqual([
      'CommandComplete DISCARD ALL',
      'ParameterStatus application_name=',
      'ReadyForQuery I',
    ])
    expect(run('execute a')).toEqual(['ErrorResponse 26000', 'ReadyForQuery I'])
  })

  it('explains a mistake in a command with its position', () => {
    const { run } = open()
    for (const sql of ['begin now', 'fetch 1 2 x', 'declare x', 'savepoint', 'commit prepared 1'])
      expect(run(sql), sql).toEqual(['ErrorResponse 42601', 'ReadyForQuery I'])
  })
})
