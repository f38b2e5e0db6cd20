/** Logins byte by byte. Those with a nonce were recorded from libpq 15. */
import { inspect } from 'node:util'
import { describe, expect, it } from 'vitest'
import {
  type LoginEffect,
  LoginMachine,
  type LoginRules,
} from '../../../../../src/servers/postgres/login/login-machine.ts'
import { createVerifier } from '../../../../../src/servers/postgres/login/scram.ts'
import { ClientMessages } from '../../../../../src/postgres-protocol/wire/client-messages.ts'

const NONCE = 'fyko+d2lbbFgONRv9qkxdawL'
const TLS_REQUEST = '\0\0\0\x08\x04\xd2\x16/'
const STARTUP = '\0\0\x007\0\x03\0\0user\0ann\0database\0sales\0application_name\0psql\0\0'
const AUTHENTICATED = 'R\0\0\0\x08\0\0\0\0'
const verifier = createVerifier('pencil', Buffer.from('0123456789abcdef'))

const open: LoginRules = {
  offersTls: false,
  needsTls: false,
  wayOf: () => 'owner',
  verifierOf: () => null,
  passesTrust: () => false,
  ownerSecret: null,
  decoySaltOf: () => Buffer.alloc(32),
  createNonce: () => NONCE,
  waitMs: () => null,
}
const withUsers: LoginRules = { ...open, wayOf: () => 'user', verifierOf: () => verifier }

/** Feeds the machine with bytes, and returns what it does: texts are bytes for the client. */
function run(
  machine: LoginMachine,
  sent: string,
  { isOwner = true, isOtherRole = false } = {},
): unknown[] {
  const messages = new ClientMessages(10_000)
  const bytes = Buffer.from(sent, 'latin1')
  const packet = machine.isAuthenticating ? messages.pushOne(bytes) : messages.pushStartup(bytes)
  if (packet === null) throw new Error('the packet is incomplete')
  const effects = machine.isAuthenticating
    ? machine.handleMessage(String.fromCharCode(packet[0] as number), packet.subarray(5))
    : machine.handlePacket(packet)
  const answer = (effect: LoginEffect): LoginEffect[] => {
    // No server offers its verifiers here.
    if (effect.kind === 'challenge') return machine.handleChallenge(null).flatMap(answer)
    if (effect.kind === 'identify') return machine.handleCaller(isOwner).flatMap(answer)
    return effect.kind === 'name' ? machine.handleName(isOtherRole).flatMap(answer) : [effect]
  }
  const all = effects.flatMap(answer)
  return all.map((effect) => {
    if (effect.kind === 'send') return effect.bytes.toString('latin1')
    if (effect.kind === 'end') return /C(\w{5})\0M([^\0]*)/.exec(effect.bytes.toString())?.slice(1)
    return effect
  })
}

/** A startup packet of the given minor version. */
function startup(minor: number, parameters: Readonly<Record<string, string>>): string {
  const texts = Object.entries(parameters).flat().concat('')
  const body = `\0\x03\0${String.fromCharCode(minor)}${texts.join('\0')}\0`
  return `\0\0\0${String.fromCharCode(body.length + 4)}${body}`
}

const ann = {
  kind: 'logged-in',
  login: { user: 'ann', database: 'sales', settings: new Map([['application_name', 'psql']]) },
  minor: 0,
}

describe('a client of a PostgreSQL server', () => {
  const ASKED = 'R\0\0\0\x08\0\0\0\x03'
  const PASSWORD = 'p\0\0\0\x0bpencil\0'
  const WRONG = { C: '28P01', M: 'wrong' }
  const rules: LoginRules = { ...withUsers, wayOf: () => 'role' }

  it('is authenticated only once a server has accepted its password', () => {
    const machine = new LoginMachine(rules)
    expect(run(machine, STARTUP)).toEqual([ASKED])
    const effects = run(machine, PASSWORD)
    expect(effects).toMatchObject([
      { kind: 'verify', database: 'sales', role: { user: 'ann', mayBeTrusted: false } },
    ])
    expect(JSON.stringify(effects) + inspect(effects, { depth: 9 })).not.toContain('pencil')
    expect(machine.handleAccepted()).toEqual([
      { kind: 'send', bytes: Buffer.from(AUTHENTICATED) },
      ann,
    ])
  })

  it('is not asked for its password without TLS from another host', () => {
    const [[code]] = run(new LoginMachine({ ...rules, needsTls: true }), STARTUP) as [[string]]
    expect(code).toBe('28000')
  })

  it.each([
    ['28P01', ['wrong-password', 'end']],
    ['28000', ['wrong-password', 'end']],
    ['53300', ['end']],
  ])('has the refusal %s counted as %j', (code, kinds) => {
    const machine = new LoginMachine(rules)
    run(machine, STARTUP)
    run(machine, PASSWORD)
    expect(machine.handleRefused({ C: code }).map(({ kind }) => kind)).toEqual(kinds)
  })

  it('reaches no server with an empty password, or once its address has to wait', () => {
    let waitMs: number | null = null
    const [empty, late] = [0, 1].map(
      () => new LoginMachine({ ...rules, waitMs: () => waitMs }),
    ) as [LoginMachine, LoginMachine]
    for (const machine of [empty, late]) run(machine, STARTUP)
    expect(run(empty, 'p\0\0\0\x05\0')).toMatchObject([
      { kind: 'wrong-password' },
      ['28P01', expect.any(String)],
    ])
    waitMs = 1_000
    expect(run(late, PASSWORD)).toEqual([['28000', expect.stringContaining('wait 1 s')]])
  })

  it('is asked for a password only if the server asks, where it may be trusted', () => {
    const machine = new LoginMachine({ ...open, wayOf: () => 'role', passesTrust: () => true })
    expect(run(machine, STARTUP)).toMatchObject([{ role: { password: null, mayBeTrusted: true } }])
    expect(machine.handleRefused(WRONG)).toEqual([{ kind: 'send', bytes: Buffer.from(ASKED) }])
    expect(run(machine, PASSWORD)).toMatchObject([{ kind: 'verify' }])
    expect(machine.handleRefused(WRONG).at(-1)).toMatchObject({ kind: 'end' })
  })

  it.each([
    [true, 'logged-in'],
    [false, 'end'],
  ])("whom the server trusts enters only as the node's Unix user (%s)", (isOwner, kind) => {
    const machine = new LoginMachine({ ...open, wayOf: () => 'role', passesTrust: () => true })
    run(machine, STARTUP)
    expect(machine.handleAccepted()).toEqual([{ kind: 'identify' }])
    expect(machine.handleCaller(isOwner).at(-1)?.kind).toBe(kind)
  })

  it.each([
    [{ isOwner: true, isOtherRole: false }, [AUTHENTICATED, ann]],
    [{ isOwner: true, isOtherRole: true }, [ASKED]],
    [{ isOwner: false, isOtherRole: false }, [ASKED]],
  ])("gets the node's role only as its Unix user, unless it names another: %j", (who, effects) => {
    const machine = new LoginMachine({ ...open, wayOf: () => 'owner-or-role' })
    expect(run(machine, STARTUP, who)).toEqual(effects)
  })
})

describe('a client', () => {
  it("of the node's Unix user enters without a password while there are no users", () => {
    const machine = new LoginMachine(open)
    expect(run(machine, TLS_REQUEST)).toEqual(['N'])
    expect(run(machine, STARTUP)).toEqual([AUTHENTICATED, ann])
  })

  it('of another Unix user is refused', () => {
    expect(run(new LoginMachine(open), STARTUP, { isOwner: false })).toEqual([
      ['28000', expect.stringContaining('needs a password')],
    ])
  })

  it('proves its password, and gets a proof of the server', () => {
    const machine = new LoginMachine(withUsers)
    expect(run(machine, STARTUP)).toEqual(['R\0\0\0\x17\0\0\0\x0aSCRAM-SHA-256\0\0'])
    expect(
      run(machine, 'p\0\0\x006SCRAM-SHA-256\0\0\0\0 n,,n=,r=uu9hRn3nZ7/x1trlE9qdJnsa'),
    ).toEqual([
      `R\0\0\0\x5c\0\0\0\x0br=uu9hRn3nZ7/x1trlE9qdJnsa${NONCE},s=MDEyMzQ1Njc4OWFiY2RlZg==,i=4096`,
    ])
    expect(
      run(
        machine,
        `p\0\0\0lc=biws,r=uu9hRn3nZ7/x1trlE9qdJnsa${NONCE},p=ybzpRxVgzo2bwQFkZeIotnHyYGQ/ZBMca6WMu3V1FOc=`,
      ),
    ).toEqual([
      `R\0\0\x006\0\0\0\x0cv=4MYkY6zW0m81XGnu7B45oNB0NKTeEKVUSB16SLX6aIM=${AUTHENTICATED}`,
      ann,
    ])
  })

  it('binds its login to the certificate that it sees', () => {
    const machine = new LoginMachine({ ...withUsers, offersTls: true, needsTls: true })
    expect(run(machine, TLS_REQUEST)).toEqual([{ kind: 'secure' }])
    machine.handleSecured(
      Buffer.from(
        '0c3b8275b9f67e8d5c668b3079a49db3150647c2e416126e5c66d230c7c7dd8ded4c950e98d7e44837980c0c4dff1173',
        'hex',
      ),
    )
    expect(run(machine, STARTUP)).toEqual([
      'R\0\0\0*\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0',
    ])
    run(
      machine,
      'p\0\0\0PSCRAM-SHA-256-PLUS\0\0\0\x005p=tls-server-end-point,,n=,r=lWpQOr6lgF/K17CPO3yt6IH0',
    )
    const proof = `r=lWpQOr6lgF/K17CPO3yt6IH0${NONCE},p=GVtARoG21Y50u9OV6Vl+l1HNMhoD2DNGymt661wJtRI=`
    const binding =
      'cD10bHMtc2VydmVyLWVuZC1wb2ludCwsDDuCdbn2fo1cZosweaSdsxUGR8LkFhJuXGbSMMfH3Y3tTJUOmNfkSDeYDAxN/xFz'
    expect(run(machine, `p\0\0\0\xc8c=${binding},${proof}`)).toEqual([
      `R\0\0\x006\0\0\0\x0cv=TutmEx+JU2DrJOzA6e0Hd8bpEBXGgPNTDWeJ3xmyVCk=${AUTHENTICATED}`,
      ann,
    ])
  })

  it.each([
    ['wrong password', verifier],
    ['unknown user', null],
  ])('is refused with a %s, and cannot tell which it is', (_, known) => {
    const machine = new LoginMachine({ ...withUsers, verifierOf: () => known })
    run(machine, STARTUP)
    expect(
      run(machine, 'p\0\0\x006SCRAM-SHA-256\0\0\0\0 n,,n=,r=uu9hRn3nZ7/x1trlE9qdJnsa'),
    ).toEqual([expect.stringContaining(',i=4096')])
    expect(
      run(machine, `p\0\0\0lc=biws,r=uu9hRn3nZ7/x1trlE9qdJnsa${NONCE},p=${'A'.repeat(43)}=`),
    ).toEqual([
      { kind: 'wrong-password' },
      ['28P01', 'password authentication failed for user "ann"'],
    ])
  })

  it('with a newer protocol, or options of one, learns what this server supports', () => {
    const parameters = { user: 'ann', '_pq_.later': 'on' }
    expect(run(new LoginMachine(open), startup(9, parameters))).toEqual([
      'v\0\0\0\x17\0\x03\0\x02\0\0\0\x01_pq_.later\0',
      AUTHENTICATED,
      { kind: 'logged-in', login: { user: 'ann', database: 'ann', settings: new Map() }, minor: 2 },
    ])
    expect(run(new LoginMachine(open), startup(2, { user: 'ann' }))).toEqual([
      AUTHENTICATED,
      expect.objectContaining({ minor: 2 }),
    ])
  })

  it('asks to cancel a query with a key of any length', () => {
    expect(run(new LoginMachine(open), '\0\0\0\x12\x04\xd2\x16.\0\0\0\x07abcdef')).toEqual([
      { kind: 'cancel', processId: 7, key: Buffer.from('abcdef') },
    ])
  })

  it.each([
    ['without TLS from another host', { needsTls: true }, STARTUP, '28000'],
    ['without a name', {}, startup(0, { database: 'sales' }), '28000'],
    ['for replication', {}, startup(0, { user: 'ann', replication: 'true' }), '0A000'],
    ['of protocol 2', {}, '\0\0\0\x08\0\x02\0\0', '0A000'],
  ])('is refused %s', (_, rules, sent, code) => {
    expect(run(new LoginMachine({ ...open, ...rules }), sent)).toEqual([[code, expect.any(String)]])
  })

  it('cannot ask for encryption again and again', () => {
    const machine = new LoginMachine(open)
    run(machine, TLS_REQUEST)
    expect(run(machine, TLS_REQUEST)).toEqual([['08P01', 'a second request for TLS']])
  })

  it('sends nothing but its password before the login', () => {
    const machine = new LoginMachine(withUsers)
    run(machine, STARTUP)
    expect(run(machine, 'Q\0\0\0\x05\0')).toEqual([['08P01', expect.any(String)]])
  })
})
