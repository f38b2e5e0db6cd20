import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { checkTls, periodProblem } from '../../../../src/servers/listening/tls-files.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../../../integration/servers/loopback-certificate.ts'

const paths = { group: 'http', certPath: '/tls/cert.pem', keyPath: '/tls/key.pem' } as const
const check = (cert: string, key: string): void =>
  checkTls({ cert: Buffer.from(cert), key: Buffer.from(key) }, paths)

function otherKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return privateKey.export({ type: 'pkcs8', format: 'pem' }) as string
}

function lockedKey(): string {
  const form = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'x' } as const
  return createPrivateKey(CERTIFICATE_KEY).export(form) as string
}

describe('a certificate and its key', () => {
  it('are accepted', () => {
    expect(() => check(CERTIFICATE, CERTIFICATE_KEY)).not.toThrow()
  })

  it.each<[string, () => void, string]>([
    [
      'another key',
      () => check(CERTIFICATE, otherKey()),
      'the key /tls/key.pem does not belong to the certificate /tls/cert.pem',
    ],
    [
      'a key with a passphrase',
      () => check(CERTIFICATE, lockedKey()),
      'the key /tls/key.pem has a passphrase',
    ],
    [
      'a key file without a key',
      () => check(CERTIFICATE, 'KEY'),
      'the file of http.tlsKey, /tls/key.pem, holds no readable private key',
    ],
    [
      'a certificate file without a certificate',
      () => check(CERTIFICATE_KEY, CERTIFICATE_KEY),
      'the file of http.tlsCert, /tls/cert.pem, holds no readable certificate',
    ],
  ])('are refused with %s', (_, attempt, message) => {
    expect(attempt).toThrow(
      expect.objectContaining({
        code: 'ERR_OPTION_INVALID',
        message: expect.stringContaining(message) as string,
      }),
    )
  })

  it.each([
    ['2026-12-22', null],
    ['2127-01-01', 'expired on 2126-10-28'],
    ['2020-01-01', 'is not valid before 2026-11-21'],
  ])('are served on %s, with the problem %s', (day, problem) => {
    expect(periodProblem(Buffer.from(CERTIFICATE), Date.parse(day))).toBe(problem)
  })
})
