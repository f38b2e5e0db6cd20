import { describe, expect, it } from 'vitest'
import { Guard } from '../../../../../src/servers/http/protection/guard.ts'
import { SESSION_MS, Sessions } from '../../../../../src/servers/http/protection/sessions.ts'

let nowMs = 1_000_000
const sessionsOf = (peerId: string, isSecure = false) =>
  new Sessions({ peerId, isSecure, clock: { wallMs: () => nowMs } })
const isOwnUser = () => Promise.resolve(false)
const guardOf = (token: string | null, sessions = sessionsOf('near')) =>
  new Guard({ token, tls: null }, sessions, { isOwnUser, secret: null })

const open = guardOf(null)
const token = 'correct-horse-battery'
const crossSite = expect.objectContaining({ code: 'ERR_CROSS_SITE' }) as Error
const noToken = expect.objectContaining({ code: 'ERR_TOKEN' }) as Error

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
    expect(() => guardOf(token).checkHost({ host: 'db.example' })).not.toThrow()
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
  const guard = guardOf(token)

  it('is required only if configured', () => {
    expect(() => open.checkToken({})).not.toThrow()
    expect(() => guard.checkToken({})).toThrow(noToken)
  })

  it('is refused by a server that has none, which leaves other requests to the check of the user', () => {
    const removed = guardOf(token)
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

describe("the owner's secret", () => {
  it('counts only while the node has no tokens', () => {
    const guard = new Guard({ token: null, tls: null }, sessionsOf('near'), {
      isOwnUser,
      secret: 'own',
    })
    expect(guard.checkToken({ authorization: 'Bearer own' })).toMatchObject({ writes: true })
    guard.use({ token, tls: null })
    expect(() => guard.checkToken({ authorization: 'Bearer own' })).toThrow(noToken)
  })
})

describe('a session', () => {
  const sessions = sessionsOf('near')
  const guard = guardOf(token, sessions)
  const known = guard.find(token)!
  const cookieOf = (header: string): string => header.slice(0, header.indexOf(';'))

  it('is a protected cookie that does not contain the token', () => {
    const header = sessions.open(known)
    expect(header).toMatch(
      /^reedbase_session_near=[0-9a-f]{64}; Path=\/; Max-Age=43200; HttpOnly; SameSite=Strict$/,
    )
    expect(sessionsOf('near', true).open(known)).toMatch(/; Secure$/)
    const ofOtherNode = cookieOf(sessionsOf('far').open(known))
    expect(guard.checkToken({ cookie: `${ofOtherNode}; ${cookieOf(header)}` })).toBe(known.rights)
  })

  it('ends after 12 hours, with the process, or when changed', () => {
    const cookie = cookieOf(sessions.open(known))
    expect(() => guardOf(token).checkToken({ cookie })).toThrow(noToken)
    expect(() => guard.checkToken({ cookie: `${cookie}0` })).toThrow(noToken)
    nowMs += SESSION_MS
    expect(() => guard.checkToken({ cookie })).toThrow(noToken)
  })

  it('ends alone at a sign-out', () => {
    const [ended, other] = [cookieOf(sessions.open(known)), cookieOf(sessions.open(known))]
    sessions.end(ended)
    expect(() => guard.checkToken({ cookie: ended })).toThrow(noToken)
    expect(guard.checkToken({ cookie: other })).toBe(known.rights)
  })

  it('does not help a request with a wrong token', () => {
    const cookie = cookieOf(sessions.open(known))
    expect(() => guard.checkToken({ authorization: 'Bearer wrong', cookie })).toThrow(noToken)
  })
})
