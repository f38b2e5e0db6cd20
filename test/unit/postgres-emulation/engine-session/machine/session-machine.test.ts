import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import { client } from '../../../../support/postgres-messages.ts'
import { type FakeMesh, SessionTranscript } from '../../../../support/session-transcript.ts'

const rows = Array.from({ length: 4 }, (_, index) => [String(index + 1)])
const mesh: FakeMesh = (sql, parameters) => {
  if (sql.includes('nope'))
    return new MeshError('ERR_SQL', 'Binder Error: Referenced column "nope" not found', {
      details: { kind: 'Binder', position: 7 },
    })
  if (/^(insert|update)/.test(sql)) return { columns: ['Count'], rows: [['2']] }
  if (sql.includes('$1')) return { columns: ['i'], rows: [[String(parameters[0])]] }
  return { columns: ['i'], rows: sql.includes('all') ? rows : [['1']] }
}

// Each list of lines is what PostgreSQL 15 answers to the same messages.
describe('SessionMachine', () => {
  it('answers a statement with a parameter', () => {
    const session = new SessionTranscript(mesh)
    expect(
      session.send(
        client.parse('select $1 as i'),
        client.bind({ values: ['7'] }),
        client.describePortal(),
        client.execute(),
        client.sync(),
      ),
    ).toEqual([
      'ParseComplete',
      'BindComplete',
      'RowDescription i 23',
      'DataRow 7',
      'CommandComplete SELECT 1',
      'ReadyForQuery I',
    ])
  })

  it('keeps a portal until the transaction ends', () => {
    const session = new SessionTranscript(mesh)
    const next = (): string[] => session.send(client.execute('p', 2), client.sync())
    session.send(client.query('begin'))
    session.send(client.parse('select all'), client.bind({ portal: 'p' }), client.sync())
    expect(next()).toEqual(['DataRow 1', 'DataRow 2', 'PortalSuspended', 'ReadyForQuery T'])
    expect(next()).toEqual(['DataRow 3', 'DataRow 4', 'PortalSuspended', 'ReadyForQuery T'])
    expect(next()).toEqual(['CommandComplete SELECT 0', 'ReadyForQuery T'])
    session.send(client.query('commit'))
    expect(next()).toEqual(['ErrorResponse 34000', 'ReadyForQuery I'])
  })

  it('skips to the next Sync after an error', () => {
    const session = new SessionTranscript(mesh)
    const run = (sql: string): string[] =>
      session.send(client.parse(sql), client.bind(), client.execute(), client.sync())
    expect(run('select nope').slice(-2)).toEqual(['ErrorResponse 42703', 'ReadyForQuery I'])
    expect(run('select 1')).toHaveLength(5)
  })

  it('runs the statements of one query until the first error', () => {
    const session = new SessionTranscript(mesh)
    expect(session.send(client.query('select 1; select nope; select 2'))).toEqual([
      'RowDescription i 23',
      'DataRow 1',
      'CommandComplete SELECT 1',
      'ErrorResponse 42703',
      'ReadyForQuery I',
    ])
    expect(session.send(client.query(' ; '))).toEqual(['EmptyQueryResponse', 'ReadyForQuery I'])
  })
})

describe('descriptions', () => {
  const refused = new MeshError('ERR_SQL', 'PREPARE is not allowed here', {
    details: { kind: 'Permission' },
  })

  it('come from the engine', () => {
    const session = new SessionTranscript(mesh)
    expect(
      session.send(client.parse('select $1', 's'), client.describeStatement('s'), client.sync()),
    ).toEqual([
      'ParseComplete',
      'ParameterDescription 23',
      'RowDescription i 23',
      'ReadyForQuery I',
    ])
    expect(session.work).toEqual(['describe select $1'])
  })

  it('come from a started read where the engine cannot describe', () => {
    const session = new SessionTranscript(mesh, () => refused)
    const describeOnce = (sql: string): string[] =>
      session.send(client.parse(sql), client.describeStatement(), client.sync()).slice(1, -1)
    expect(describeOnce('select $1')).toEqual(['ParameterDescription 25', 'RowDescription i 23'])
    expect(describeOnce('insert $1')).toEqual(['ParameterDescription 25', 'NoData'])
    expect(describeOnce('update $1 returning i')).toEqual(['ErrorResponse 42501'])
    expect(session.work.filter((work) => work.startsWith('open'))).toEqual(['open select $1'])
  })
})
