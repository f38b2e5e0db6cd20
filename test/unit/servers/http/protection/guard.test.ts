import { describe, expect, it } from 'vitest'
import {
  Guard,
  SESSION_COOKIE,
  SESSION_MS,
} from '../../../../../src/servers/http/protection/guard.ts'

const open = new Guard({ token: null, tls: null }, () => 0)
const token = 'correct-horse-battery'
const crossSite = expect.objectContaining({ code: 'ERR_CROSS_SITE' }) as Error
const noToken = expect.objectContaining({ code: 'ERR_TOKEN' }) as Error

const sessionOf = (guard: Guard): string => guard.sessionCookie(guard.find(token)!)

describe('the Host header', () => {
  it.each([
    '127.0.0.1',
    '127.0.0.1:7480',
    '127.8.9.10:1',
    'localhost:7480',
    'LOCALHOST',
    'dashboard.localhost:80',
    'localhost.',
    '[::1]:7480',
    '[::1]',
  ])('%s is accepted as loopback', (host) => {
    expect(() => open.checkHost({ host })).not.toThrow()
  })

  it.each([
    'evil.example',
    'evil.example:7480',
    '127.0.0.1.evil.example',
    'localhost.evil.example',
    'evil-localhost',
    '10.0.0.1:7480',
    '0.0.0.0',
    '[::]',
    '[fe80::1]:7480',
    '2130706433',
    '0x7f.1',
    '',
    '127.0.0.1:7480@evil.example',
    '[::1',
    'localhost:7480:1',
  ])('%s is refused', (host) => {
    expect(() => open.checkHost({ host })).toThrow(crossSite)
  })

  it('may be missing in HTTP/1.0', () => {
    expect(() => open.checkHost({})).not.toThrow()
  })

  it('may be any name if the server has a token', () => {
    expect(() =>
      new Guard({ token, tls: null }, () => 0).checkHost({ host: 'db.example' }),
    ).not.toThrow()
  })
})

describe('a request with the headers', () => {
  const host = '127.0.0.1:7480'

  it.each([
    {},
    { 'sec-fetch-site': 'same-origin' },
    { 'sec-fetch-site': 'none' },
    { origin: `http://${host}` },
    { 'sec-fetch-site': 'same-origin', origin: 'https://proxy.example' },
  ])('%j is accepted', (headers) => {
    expect(() => open.checkOrigin({ host, ...headers })).not.toThrow()
  })

  it.each([
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site', origin: 'http://localhost:3000' },
    { origin: 'https://evil.example' },
    { origin: 'null' },
    { origin: 'http://127.0.0.1:3000' },
  ])('%j is refused as cross-site', (headers) => {
    expect(() => open.checkOrigin({ host, ...headers })).toThrow(crossSite)
  })
})

describe('the token', () => {
  const guard = new Guard({ token, tls: null }, () => 0)

  it('is required only if configured', () => {
    expect(() => open.checkToken({})).not.toThrow()
    expect(() => guard.checkToken({})).toThrow(noToken)
  })

  it('is refused by a server that has none, which lets in requests without one', () => {
    const removed = new Guard({ token, tls: null }, () => 0)
    removed.use({ token: null, tls: null })
    expect(() => removed.checkToken({ authorization: `Bearer ${token}` })).toThrow(noToken)
    expect(removed.checkToken({})).toBeNull()
    // Credentials of a proxy are no token.
    expect(removed.checkToken({ authorization: 'Basic YTpi' })).toBeNull()
  })

  it.each([
    'correct-horse-battery',
    'Correct-horse-battery',
    'correct-horse-batter',
    'correct-horse-battery1',
    '',
  ])('must match exactly: %j', (given) => {
    const check = (): unknown => guard.checkToken({ authorization: `Bearer ${given}` })
    if (given === token) expect(check).not.toThrow()
    else expect(check).toThrow(noToken)
  })

  it.each([`Basic ${token}`, token, `Bearer ${token} ${token}`])(
    'is refused as %j',
    (authorization) => {
      expect(() => guard.checkToken({ authorization })).toThrow(noToken)
    },
  )
})

describe('a session', () => {
  let nowMs = 1_000_000
  const guard = new Guard({ token, tls: null }, () => nowMs)
  const cookieOf = (header: string): string => header.slice(0, header.indexOf(';'))

  it('is a protected cookie that does not contain the token', () => {
    const header = sessionOf(guard)
    expect(header).toMatch(
      new RegExp(
        `^${SESSION_COOKIE}=[0-9]+\\.[0-9a-f]{64}; Path=/; Max-Age=43200; HttpOnly; SameSite=Strict$`,
      ),
    )
    expect(header).not.toContain(token)
    expect(
      sessionOf(
        new Guard(
          { token, tls: { certPath: '/cert', cert: Buffer.alloc(0), key: Buffer.alloc(0) } },
          () => nowMs,
        ),
      ),
    ).toMatch(/; Secure$/)
    expect(() => guard.checkToken({ cookie: `theme=dark; ${cookieOf(header)}` })).not.toThrow()
  })

  it('ends after 12 hours, with the process, or when changed', () => {
    const cookie = cookieOf(sessionOf(guard))
    expect(() => new Guard({ token, tls: null }, () => nowMs).checkToken({ cookie })).toThrow(
      noToken,
    )
    const [, value = ''] = cookie.split('=')
    const [endMs = '', signature = ''] = value.split('.')
    expect(() =>
      guard.checkToken({ cookie: `${SESSION_COOKIE}=${Number(endMs) + 1}.${signature}` }),
    ).toThrow(noToken)
    expect(() =>
      guard.checkToken({
        cookie: `${SESSION_COOKIE}=${endMs}.${signature.replace(/^./, (first) => (first === '0' ? '1' : '0'))}`,
      }),
    ).toThrow(noToken)
    nowMs += SESSION_MS
    expect(() => guard.checkToken({ cookie })).toThrow(noToken)
  })

  it('does not help a request with a wrong token', () => {
    expect(() =>
      guard.checkToken({ authorization: 'Bearer wrong', cookie: cookieOf(sessionOf(guard)) }),
    ).toThrow(noToken)
  })
})
