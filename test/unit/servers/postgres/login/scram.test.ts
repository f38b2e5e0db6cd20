import { createHmac, pbkdf2Sync, createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { preparePassword } from '../../../../../src/engines/postgres/connections/scram-keys.ts'
import { verifierOfPassword } from '../../../../../src/servers/postgres/login/password.ts'
import {
  createVerifier,
  readVerifier,
  SCRAM,
  SCRAM_PLUS,
  type ScramDeps,
  ScramServer,
  type ScramVerifier,
  writeVerifier,
} from '../../../../../src/servers/postgres/login/scram.ts'

/** The exchange of RFC 7677, section 3, for the password "pencil". */
const rfc = {
  salt: 'W22ZaJ0SNY7soEsUEjb6gQ==',
  clientFirst: 'n,,n=user,r=rOprNGfwEbeRWgbNEkqO',
  serverNonce: '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0',
  serverFirst:
    'r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096',
  clientFinal:
    'c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=',
  serverFinal: 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=',
}
const pencil = createVerifier('pencil', Buffer.from(rfc.salt, 'base64'))

const server = (options: Partial<ScramDeps> = {}): ScramServer =>
  new ScramServer({
    verifier: pencil,
    decoySalt: Buffer.alloc(32, 7),
    mechanism: SCRAM,
    certificateHash: null,
    nonce: rfc.serverNonce,
    ...options,
  })

/** A client of RFC 5802: its final message for the server's first. */
function clientFinal(
  password: string,
  { first, header, bound }: { first: string; header: string; bound?: Buffer },
  answer: string,
): string {
  const [, nonce = '', salt = '', rounds = ''] = /^r=(.+),s=(.+),i=(\d+)$/.exec(answer) ?? []
  const hmac = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest()
  const key = pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(rounds), 32, 'sha256')
  const clientKey = hmac(key, 'Client Key')
  const binding = Buffer.concat([Buffer.from(header), bound ?? Buffer.alloc(0)]).toString('base64')
  const start = `c=${binding},r=${nonce}`
  const storedKey = createHash('sha256').update(clientKey).digest()
  const signature = hmac(storedKey, `${first.slice(header.length)},${answer},${start}`)
  const proof = clientKey.map((byte, index) => byte ^ (signature[index] as number))
  return `${start},p=${Buffer.from(proof).toString('base64')}`
}

describe('a login by SCRAM-SHA-256', () => {
  it('takes the course of the example in RFC 7677', () => {
    const login = server()
    expect(login.first(rfc.clientFirst)).toBe(rfc.serverFirst)
    expect(login.final(rfc.clientFinal)).toBe(rfc.serverFinal)
  })

  it('fails with a wrong password, and with a final message that was changed', () => {
    const attempt = (change: (final: string) => string) => () => {
      const login = server()
      const answer = login.first(rfc.clientFirst)
      const given = { first: rfc.clientFirst, header: 'n,,' }
      return login.final(change(clientFinal('pencil', given, answer)))
    }
    expect(attempt((final) => final)()).toBe(rfc.serverFinal)
    const wrong = clientFinal('pencils', { first: rfc.clientFirst, header: 'n,,' }, rfc.serverFirst)
    for (const change of [
      () => wrong,
      () => '',
      (final: string) => final.replace('c=biws', 'c=eSws'),
      (final: string) => final.replace('r=r', 'r=s'),
      (final: string) => `${final},x=1`,
      (final: string) => final.replace(/p=.*/, 'p=AAAA'),
    ])
      expect(attempt(change)).toThrow(/wrong|continue/)
  })

  it('takes the same course for an unknown user, with the same salt each time', () => {
    const unknown = () => server({ verifier: null })
    const answer = unknown().first(rfc.clientFirst)
    expect(answer).toMatch(/^r=.+,s=[A-Za-z0-9+/]{22}==,i=4096$/)
    expect(unknown().first(rfc.clientFirst)).toBe(answer)
    const login = unknown()
    login.first(rfc.clientFirst)
    expect(() => login.final(rfc.clientFinal)).toThrow('the password is wrong')
  })

  it('binds to the certificate, and notices a server that hides that it can', () => {
    const certificateHash = Buffer.alloc(32, 9)
    const header = 'p=tls-server-end-point,,'
    const first = `${header}n=,r=abc`
    const bound = (hash: Buffer) => {
      const login = server({ mechanism: SCRAM_PLUS, certificateHash })
      return () =>
        login.final(clientFinal('pencil', { first, header, bound: hash }, login.first(first)))
    }
    expect(bound(certificateHash)()).toMatch(/^v=/)
    expect(bound(Buffer.alloc(32, 8))).toThrow('does not continue')
    for (const [options, message] of [
      [{ certificateHash }, 'y,,n=,r=abc'],
      [{ certificateHash }, first],
      [{ mechanism: SCRAM_PLUS, certificateHash }, 'n,,n=,r=abc'],
      [{ mechanism: SCRAM_PLUS, certificateHash }, 'p=tls-unique,,n=,r=abc'],
      [{}, 'n,,r=abc'],
      [{}, ''],
    ] as const)
      expect(() => server(options).first(message)).toThrow(/binding|malformed/)
    expect(server().first('y,,n=,r=abc')).toContain('r=abc')
  })
})

describe('verifiers', () => {
  it('are read as PostgreSQL writes them', () => {
    const text = writeVerifier(pencil)
    expect(text).toBe(
      'SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=',
    )
    expect(readVerifier(text)).toEqual(pencil)
    expect(verifierOfPassword(text)).toBe(text)
    for (const wrong of ['pencil', text.slice(0, -4), `${text}x`, text.replace('256', '512')])
      expect(readVerifier(wrong)).toBeNull()
  })

  it('are those of the prepared password', () => {
    // RFC 4013, section 3, and what it prohibits: left alone, as PostgreSQL's clients do.
    for (const [given, prepared] of [
      ['I\u00adX', 'IX'],
      ['user', 'user'],
      ['USER', 'USER'],
      ['\u00aa', 'a'],
      ['\u2168', 'IX'],
      ['a\u00a0b', 'a b'],
      ['\u0007', '\u0007'],
      ['\u06271', '\u06271'],
      ['\u00ad', '\u00ad'],
    ] as const)
      expect(preparePassword(given)).toBe(prepared)
    const { salt, storedKey } = readVerifier(verifierOfPassword('\u2168')) as ScramVerifier
    expect(storedKey).toEqual(createVerifier('IX', salt).storedKey)
  })
})
