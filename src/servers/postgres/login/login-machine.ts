/**
 * Takes a client from its first packet to a login (manual, "Start-up"). Pure: the connection feeds
 * it with packets and performs the effects.
 */
import type { RoleLogin } from '../../../engines/postgres/connections/role-login.ts'
import {
  type ScramKeys,
  serverSignature,
} from '../../../engines/postgres/connections/scram-keys.ts'
import {
  readStartupPacket,
  readText,
  type StartupPacket,
} from '../../../postgres-protocol/wire/client-messages.ts'
import {
  type ReportFields,
  ServerMessages,
} from '../../../postgres-protocol/wire/server-messages.ts'
import type { Login } from '../../../postgres-protocol/session.ts'
import type { ScramChallenge } from './role-scram.ts'
import {
  SCRAM,
  SCRAM_PLUS,
  ScramError,
  type ScramProof,
  ScramServer,
  type ScramVerifier,
} from './scram.ts'

/** The newest minor version of protocol 3. */
const MINOR_MAX = 2
const FATAL = { S: 'FATAL', V: 'FATAL' } as const
const AUTHENTICATION = { ok: 0, cleartext: 3, sasl: 10, saslContinue: 11, saslFinal: 12 } as const
/** Limit for a role's name and password together, so that they fit into a frame of a tunnel. */
const ROLE_BYTES_MAX = 10_000

export type LoginEffect =
  | { readonly kind: 'send'; readonly bytes: Buffer }
  /** Sends the byte that accepts TLS, then secures the connection. */
  | { readonly kind: 'secure' }
  | { readonly kind: 'cancel'; readonly processId: number; readonly key: Buffer }
  /** Opens a session, and sends its parameters. */
  | { readonly kind: 'logged-in'; readonly login: Login; readonly minor: number }
  /** Looks for the database at its server. `handleFound` or `handleRefused` must follow. */
  | { readonly kind: 'find'; readonly database: string }
  /** Asks whether the client runs as the node's Unix user. `handleCaller` must follow. */
  | { readonly kind: 'identify' }
  /** Asks whether the name is a role of the server. `handleName` follows, unless none answers. */
  | { readonly kind: 'name'; readonly database: string; readonly name: string }
  /** Asks whether the role can log in by SCRAM. `handleChallenge` must follow. */
  | { readonly kind: 'challenge'; readonly database: string; readonly name: string }
  /** Has the role's proof checked. `handleKeys` must follow. */
  | ({ readonly kind: 'proof'; readonly database: string; readonly name: string } & ScramProof)
  /** Lets a server check the role. `handleAccepted` or `handleRefused` must follow. */
  | { readonly kind: 'verify'; readonly database: string; readonly role: RoleLogin }
  | { readonly kind: 'wrong-password' }
  | {
      readonly kind: 'end'
      readonly bytes: Buffer
      readonly reason: string
      /** The client speaks no protocol version that this server supports. */
      readonly isJunk: boolean
    }

/**
 * How a client proves who it is:
 * - `user`: by the password of a user of the mesh;
 * - `role`: by what the server asks of the role that it names;
 * - `owner`: by being the node's own Unix user;
 * - `owner-or-role`: in either way. The owner gets the node's role unless it names another.
 */
export type LoginWay = 'user' | 'role' | 'owner' | 'owner-or-role'

export interface LoginRules {
  /** Whether the server has a certificate. */
  readonly offersTls: boolean
  /** True for clients on other hosts, which must use TLS. */
  readonly needsTls: boolean
  readonly wayOf: (database: string, user: string) => LoginWay
  /** Looks up the verifier of a user of the mesh. */
  readonly verifierOf: (user: string) => ScramVerifier | null
  /** Whether the owner may enter as a role for which the server asks for no password. */
  readonly passesTrust: (database: string) => boolean
  /** The password that proves the owner where the system cannot; null elsewhere. */
  readonly ownerSecret: { readonly verifier: ScramVerifier; is(text: string): boolean } | null
  /** Whether the database may have been created or dropped unnoticed. Absent: never. */
  readonly mustFind?: (database: string) => boolean
  /** Time until the client's address may try a password again; null if it may now. */
  readonly waitMs: () => number | null
  /** Returns the fake salt of an unknown user, derived from a secret. */
  readonly decoySaltOf: (user: string) => Buffer
  /** Returns random printable ASCII characters without commas. */
  readonly createNonce: () => string
}

type StartupRequest = Extract<StartupPacket, { kind: 'startup' }>

export class LoginMachine {
  readonly #rules: LoginRules
  readonly #asked = { tls: false, gss: false }
  #certificateHash: Buffer | null = null
  #isSecure = false
  #request: StartupRequest | null = null
  #scram: ScramServer | null = null
  /** Set if a server checks the client. Its password is null until the client has sent one. */
  #role: RoleLogin | null = null
  /** Set if the role logs in by SCRAM. */
  #challenge: ScramChallenge | null = null
  #transcript = ''
  #way: LoginWay = 'user'
  /** Whether the client is the node's own Unix user; null until that is asked. */
  #isOwner: boolean | null = null
  /** Set once a server has accepted the role without a secret. */
  #isTrusted = false

  constructor(rules: LoginRules) {
    this.#rules = rules
  }

  /** True after the startup packet, when the client sends typed messages. */
  get isAuthenticating(): boolean {
    return this.#request !== null
  }

  get isOwner(): boolean {
    return this.#isOwner === true
  }

  /** Records that the connection is encrypted. `certificateHash` serves for channel binding. */
  handleSecured(certificateHash: Buffer | null): void {
    this.#isSecure = true
    this.#certificateHash = certificateHash
  }

  /** @throws ProtocolViolation */
  handlePacket(bytes: Buffer): LoginEffect[] {
    const packet = readStartupPacket(bytes)
    switch (packet.kind) {
      case 'tls':
        if (this.#asked.tls || this.#isSecure) return [refuse('08P01', 'a second request for TLS')]
        this.#asked.tls = true
        return this.#rules.offersTls ? [{ kind: 'secure' }] : [decline()]
      case 'gss':
        if (this.#asked.gss) return [refuse('08P01', 'a second request for GSSAPI encryption')]
        this.#asked.gss = true
        return [decline()]
      case 'cancel':
        return [{ kind: 'cancel', processId: packet.processId, key: packet.key }]
      case 'startup':
        return this.#start(packet)
    }
  }

  /** Handles a message of the client during the authentication. @throws ProtocolViolation */
  handleMessage(type: string, body: Buffer): LoginEffect[] {
    const request = this.#request
    if (type !== 'p' || request === null)
      return [refuse('08P01', `expected a password message, got ${JSON.stringify(type)}`)]
    if (this.#role !== null && this.#challenge === null)
      return this.#handlePassword(request, this.#role, body)
    try {
      if (this.#scram === null) return this.#beginScram(request, body)
      if (this.#role !== null) return this.#handleProof(request, this.#scram, body)
      const proof = this.#scram.final(body.toString('utf8'))
      this.#isOwner = this.#way === 'owner'
      const sent = new ServerMessages()
        .authentication(AUTHENTICATION.saslFinal, Buffer.from(proof))
        .authentication(AUTHENTICATION.ok)
      return [{ kind: 'send', bytes: sent.take() }, loggedIn(request)]
    } catch (error) {
      if (!(error instanceof ScramError)) throw error
      return wrongPassword(request, error.message)
    }
  }

  /** Continues after `challenge`. Null: the node needs the password, unless the role is trusted. */
  handleChallenge(challenge: ScramChallenge | null): LoginEffect[] {
    const role = this.#role as RoleLogin
    this.#challenge = challenge
    if (challenge !== null) return this.#offerScram()
    const database = databaseOf(this.#request as StartupRequest)
    // Most servers ask for a password, and then nobody needs to look up the client's Unix user.
    return role.mayBeTrusted && this.#isOwner !== false
      ? [{ kind: 'verify', database, role }]
      : this.#askPassword()
  }

  /** The names in the startup packet, which nothing has proved yet. */
  get claimedLogin(): Login | null {
    return this.#request === null ? null : loggedIn(this.#request).login
  }

  /** Continues after `proof`. False: the proof is wrong. Null: no server could check it. */
  handleKeys(keys: ScramKeys | false | null): LoginEffect[] {
    const request = this.#request as StartupRequest
    if (keys === false) return wrongPassword(request, 'the password is wrong')
    if (keys === null)
      return this.handleRefused({
        C: '57P03',
        M: 'no server could check the password',
        H: 'Connect again.',
      })
    // A server must still accept the role, which may be expired or have no right to connect.
    this.#role = { ...(this.#role as RoleLogin), keys: () => keys }
    return [{ kind: 'verify', database: databaseOf(request), role: this.#role }]
  }

  /** Continues after `identify`, or after the client has given the owner's secret. */
  handleCaller(isOwner: boolean): LoginEffect[] {
    const request = this.#request as StartupRequest
    const { ownerSecret } = this.#rules
    const [database, name] = [databaseOf(request), request.parameters.get('user') as string]
    this.#isOwner = isOwner
    if (isOwner) return this.#isTrusted ? this.#accept() : [{ kind: 'name', database, name }]
    if (this.#way === 'owner') return ownerSecret === null ? [otherUser(name)] : this.#offerScram()
    if (ownerSecret === null && this.#isTrusted) return [trustedOnlyForOwner(name)]
    if (ownerSecret === null) return this.#beginRole()
    this.#role = { user: name, password: null, mayBeTrusted: false }
    return this.#askPassword()
  }

  /** Continues after `name`, for the owner. */
  handleName(isOtherRole: boolean): LoginEffect[] {
    this.#role = null
    return isOtherRole ? this.#beginRole() : this.#accept()
  }

  /** A server has accepted the role of `verify`. */
  handleAccepted(): LoginEffect[] {
    const { password, keys } = this.#role as RoleLogin
    if (password !== null || keys !== undefined || this.isOwner) return this.#accept()
    // `trust` and `peer` at the server vouch for the node's Unix user, and for no other.
    this.#isTrusted = true
    return [{ kind: 'identify' }]
  }

  #accept(): LoginEffect[] {
    const sent = new ServerMessages()
    const keys = this.#role?.keys?.()
    if (keys !== undefined)
      sent.authentication(
        AUTHENTICATION.saslFinal,
        Buffer.from(`v=${serverSignature(keys, this.#transcript)}`),
      )
    const bytes = sent.authentication(AUTHENTICATION.ok).take()
    return [{ kind: 'send', bytes }, loggedIn(this.#request as StartupRequest)]
  }

  /** The role of `verify` was refused, or no server could be asked. The client gets the report. */
  handleRefused(report: ReportFields): LoginEffect[] {
    const { C: sqlState = '', M: message = '' } = report
    const hasNoSecret = this.#role?.password === null && this.#challenge === null
    if (sqlState === '28P01' && hasNoSecret) return this.#askPassword()
    const bytes = new ServerMessages().error({ ...FATAL, ...report, ...FATAL }).take()
    const end = { kind: 'end', bytes, reason: message, isJunk: false } as const
    // A pooler refuses a password with 08P01.
    return /^(?:28|08P01)/.test(sqlState) ? [{ kind: 'wrong-password' }, end] : [end]
  }

  /** The node needs the password itself, because it logs in to each server anew. */
  #askPassword(): LoginEffect[] {
    const bytes = new ServerMessages().authentication(AUTHENTICATION.cleartext).take()
    return [this.#throttle() ?? { kind: 'send', bytes }]
  }

  #handlePassword(request: StartupRequest, role: RoleLogin, body: Buffer): LoginEffect[] {
    const { text } = readText(body, 0)
    // Check again: the client may have opened many connections before its first guess.
    const throttled = this.#throttle()
    if (throttled !== null) return [throttled]
    if (text === '' || Buffer.byteLength(role.user + text) > ROLE_BYTES_MAX)
      return wrongPassword(request, 'the password is empty or too long')
    if (this.#isOwner === false && this.#rules.ownerSecret?.is(text) === true)
      return this.handleCaller(true)
    this.#role = { ...role, password: () => text, mayBeTrusted: role.mayBeTrusted && this.isOwner }
    return [{ kind: 'verify', database: databaseOf(request), role: this.#role }]
  }

  /** @throws ScramError */
  #handleProof(request: StartupRequest, scram: ScramServer, body: Buffer): LoginEffect[] {
    const proof = scram.readProof(body.toString('utf8'))
    const { user: name } = this.#role as RoleLogin
    this.#transcript = proof.transcript
    return [this.#throttle() ?? { kind: 'proof', database: databaseOf(request), name, ...proof }]
  }

  /** Refuses a client whose address has sent too many wrong passwords. */
  #throttle(): LoginEffect | null {
    const waitMs = this.#rules.waitMs()
    if (waitMs === null) return null
    const seconds = Math.ceil(waitMs / 1_000)
    return refuse('28000', `too many wrong passwords came from your address: wait ${seconds} s`)
  }

  #start(request: StartupRequest): LoginEffect[] {
    const { major, minor, parameters } = request
    if (major !== 3)
      return [
        refuse(
          '0A000',
          `unsupported frontend protocol ${major}.${minor}: server supports 3.0 to 3.${MINOR_MAX}`,
        ),
      ]
    const { needsTls, mustFind } = this.#rules
    if (needsTls && !this.#isSecure)
      return [
        refuse('28000', 'this node takes clients of other hosts only with TLS', undefined, {
          H: 'Connect with sslmode=require, or better verify-full.',
        }),
      ]
    if ((parameters.get('user') ?? '') === '')
      return [refuse('28000', 'no PostgreSQL user name specified in startup packet')]
    if (!['', 'false', 'off', 'no', '0'].includes(parameters.get('replication') ?? ''))
      return [refuse('0A000', 'replication connections are not supported: ask the server itself')]
    this.#request = request
    const database = databaseOf(request)
    return mustFind?.(database) === true ? [{ kind: 'find', database }] : this.handleFound()
  }

  /** Begins the authentication, whose method depends on the database. */
  handleFound(): LoginEffect[] {
    const request = this.#request as StartupRequest
    const negotiated = negotiate(request)
    const way = this.#rules.wayOf(databaseOf(request), request.parameters.get('user') as string)
    this.#way = way
    const first: LoginEffect[] =
      way === 'user'
        ? this.#offerScram()
        : way === 'role'
          ? this.#beginRole()
          : [{ kind: 'identify' }]
    return negotiated.length === 0 ? first : [{ kind: 'send', bytes: negotiated }, ...first]
  }

  #beginRole(): LoginEffect[] {
    const request = this.#request as StartupRequest
    const [database, user] = [databaseOf(request), request.parameters.get('user') as string]
    this.#role = { user, password: null, mayBeTrusted: this.#rules.passesTrust(database) }
    return [this.#throttle() ?? { kind: 'challenge', database, name: user }]
  }

  #offerScram(): LoginEffect[] {
    const throttled = this.#throttle()
    if (throttled !== null) return [throttled]
    const mechanisms = this.#certificateHash === null ? [SCRAM] : [SCRAM_PLUS, SCRAM]
    const list = Buffer.from(`${mechanisms.join('\0')}\0\0`)
    const sent = new ServerMessages().authentication(AUTHENTICATION.sasl, list)
    return [{ kind: 'send', bytes: sent.take() }]
  }

  #beginScram({ parameters }: StartupRequest, body: Buffer): LoginEffect[] {
    const { verifierOf, ownerSecret, decoySaltOf, createNonce } = this.#rules
    const { text: mechanism, end } = readText(body, 0)
    const isOffered =
      mechanism === SCRAM || (mechanism === SCRAM_PLUS && this.#certificateHash !== null)
    if (!isOffered) return [refuse('28000', 'the client chose an authentication not offered')]
    const user = parameters.get('user') ?? ''
    const challenge = this.#challenge
    const verifier = this.#way === 'owner' ? (ownerSecret?.verifier ?? null) : verifierOf(user)
    const scram = new ScramServer({
      verifier: challenge === null ? verifier : null,
      challenge:
        challenge?.salt === undefined
          ? undefined
          : { iterations: challenge.iterations, salt: Buffer.from(challenge.salt, 'base64') },
      decoySalt: decoySaltOf(user),
      mechanism,
      certificateHash: this.#certificateHash,
      nonce: createNonce(),
    })
    // Skip the length field: the text runs to the end of the message.
    const answer = scram.first(body.toString('utf8', end + 4))
    this.#scram = scram
    const sent = new ServerMessages().authentication(
      AUTHENTICATION.saslContinue,
      Buffer.from(answer),
    )
    return [{ kind: 'send', bytes: sent.take() }]
  }
}

/** Builds NegotiateProtocolVersion if the client wants a newer version or unknown options. */
function negotiate({ minor, parameters }: StartupRequest): Buffer {
  const options = [...parameters.keys()].filter((name) => name.startsWith('_pq_.'))
  return minor <= MINOR_MAX && options.length === 0
    ? Buffer.alloc(0)
    : new ServerMessages().negotiateVersion(Math.min(minor, MINOR_MAX), options).take()
}

function databaseOf({ parameters }: StartupRequest): string {
  const database = parameters.get('database') ?? ''
  return database === '' ? (parameters.get('user') as string) : database
}

function wrongPassword({ parameters }: StartupRequest, reason: string): LoginEffect[] {
  const message = `password authentication failed for user "${parameters.get('user') ?? ''}"`
  return [{ kind: 'wrong-password' }, refuse('28P01', message, reason)]
}

function otherUser(name: string): LoginEffect {
  const message = `user "${name}" needs a password, because the client does not run as the node's Unix user`
  return refuse('28000', message, undefined, {
    H: "As the node's Unix user, create a user with a password: rdb users:add NAME",
  })
}

function trustedOnlyForOwner(name: string): LoginEffect {
  const message = `the server checks no password for user "${name}", and the client does not run as the node's Unix user`
  return refuse('28000', message, undefined, {
    H: "Set scram-sha-256 for this role and the node's address in pg_hba.conf. Or, as the node's Unix user, create a user with a password: rdb users:add NAME",
  })
}

function loggedIn(request: StartupRequest): Extract<LoginEffect, { kind: 'logged-in' }> {
  const { minor, parameters } = request
  const settings = new Map(parameters)
  const user = settings.get('user') as string
  for (const name of parameters.keys())
    if (name.startsWith('_pq_.') || ['user', 'database', 'replication'].includes(name))
      settings.delete(name)
  return {
    kind: 'logged-in',
    login: { user, database: databaseOf(request), settings },
    minor: Math.min(minor, MINOR_MAX),
  }
}

/** Declines a request for TLS or GSSAPI encryption. */
function decline(): LoginEffect {
  return { kind: 'send', bytes: Buffer.from('N') }
}

/** Ends the login with an error. `reason` goes only to the node's log, not to the client. */
function refuse(
  sqlState: string,
  message: string,
  reason = message,
  more: ReportFields = {},
): LoginEffect {
  const fields = { ...FATAL, C: sqlState, M: message, ...more }
  return {
    kind: 'end',
    bytes: new ServerMessages().error(fields).take(),
    reason,
    isJunk: !sqlState.startsWith('28'),
  }
}
