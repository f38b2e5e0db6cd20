import { describe, expect, it } from 'vitest'
import {
  isConnectionLost,
  isMisjudged,
  meshErrorOf,
  type FailedRun,
  transactionErrorOf,
  unreachableError,
} from '../../../../src/engines/postgres/server-error.ts'

describe('errors of the server', () => {
  const read: FailedRun = {
    sql: 'SELECT x',
    access: 'read',
    aborted: false,
    delivered: false,
    isPrimary: true,
  }
  const failure = (code: string, more: object = {}): Error =>
    Object.assign(new Error(`of ${code}`), { code, ...more })

  it('report a lock timeout as a conflict only in a transaction across databases', () => {
    const write: FailedRun = { ...read, access: 'write' }
    expect(transactionErrorOf(failure('55P03'), write).code).toBe('ERR_SQL')
    expect(transactionErrorOf(failure('55P03'), { ...write, isPart: true })).toMatchObject({
      code: 'ERR_TRANSACTION_CONFLICT',
      details: { kind: '55P03' },
    })
  })

  it('become the mesh’s, by what may have happened', () => {
    const cases: ReadonlyArray<readonly [Error, FailedRun, string]> = [
      [failure('42703', { position: '8' }), read, 'ERR_SQL'],
      [failure('08P01'), read, 'ERR_SQL'],
      [failure('57014'), { ...read, aborted: true }, 'ERR_QUERY_CANCELLED'],
      [new Error('Connection terminated unexpectedly'), read, 'ERR_NOT_SERVING'],
      [failure('57P01'), { ...read, delivered: true }, 'ERR_QUERY_BROKEN'],
      [failure('ECONNRESET'), { ...read, access: 'write' }, 'ERR_QUERY_AMBIGUOUS'],
      [failure('53300'), read, 'ERR_OVERLOADED'],
      [failure('40001'), read, 'ERR_NOT_SERVING'],
      [failure('40001'), { ...read, access: 'write' }, 'ERR_TRANSACTION_CONFLICT'],
      [failure('25006'), { ...read, access: 'write', isPrimary: false }, 'ERR_NOT_PRIMARY'],
      [failure('25006'), read, 'ERR_SQL'],
      [
        Object.assign(new Error('Anfrage wird wegen Zeitüberschreitung storniert'), {
          code: '57014',
        }),
        { ...read, isOverdue: true },
        'ERR_QUERY_TIMEOUT',
      ],
      [failure('57014'), read, 'ERR_SQL'],
      [failure('3D000'), { ...read, isConnecting: true }, 'ERR_NOT_SERVING'],
    ]
    for (const [error, run, code] of cases)
      expect([error.message, meshErrorOf(error, run).code]).toEqual([error.message, code])
    expect(
      [failure('28P01'), failure('ECONNREFUSED'), failure('42601')].map(isConnectionLost),
    ).toEqual([true, true, false])
  })

  it('keep what the server says beside its message, and its hint as the next step', () => {
    const error = failure('23505', {
      detail: 'Key (id)=(1) already exists.',
      constraint: 't_pkey',
      column: 'id',
      hint: undefined,
    })
    expect(meshErrorOf(error, read)).toMatchObject({
      details: {
        kind: '23505',
        detail: 'Key (id)=(1) already exists.',
        constraint: 't_pkey',
        columnName: 'id',
      },
      nextStep: expect.stringContaining('ON CONFLICT') as string,
    })
    expect(meshErrorOf(failure('42883', { hint: 'Cast it.' }), read).nextStep).toBe('Cast it.')
    expect(meshErrorOf(failure('08P01'), read).nextStep).toContain('one parameter for each')
  })

  it.each([
    [new Error('The server does not support SSL connections'), 'sslmode'],
    [failure('ERR_TLS_CERT_ALTNAME_INVALID'), 'a host in the URL'],
    [failure('DEPTH_ZERO_SELF_SIGNED_CERT'), 'sslrootcert'],
  ])('say what to do about TLS: %s', (cause, step) => {
    expect(unreachableError('users', { failure: cause.message, cause }).nextStep).toContain(step)
  })

  it('tell a read that turned out to write from everything else', () => {
    const error = meshErrorOf(failure('25006'), read)
    expect([isMisjudged(error), error.details['started']]).toEqual([true, 'no'])
    expect(isMisjudged(meshErrorOf(failure('42703'), read))).toBe(false)
  })

  it('say where, in characters of a JavaScript string', () => {
    expect(
      meshErrorOf(failure('42703', { position: '14' }), { ...read, sql: "SELECT '😀',\n x" })
        .details,
    ).toMatchObject({ position: 14, line: 2, column: 2 })
  })
})
