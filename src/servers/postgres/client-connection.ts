/** The connection of one client: its socket, its login, and the session behind it. */
import type { Socket } from 'node:net'
import {
  ClientMessages,
  MessageTooLarge,
  EarlyTerminate,
  ProtocolViolation,
} from '../../postgres-protocol/wire/client-messages.ts'
import { UNEXPECTED } from '../../postgres-protocol/unexpected.ts'
import { background, guarded, reportUnexpected } from '../../base/background.ts'
import { readFrom, writeTo } from '../../base/streams/direct-socket.ts'
import { type ReportFields, ServerMessages } from '../../postgres-protocol/wire/server-messages.ts'
import type { ClientServices } from './open-client-services.ts'
import type { CloseReason } from './connection-metrics.ts'
import { isBug, reportError } from '../../postgres-emulation/engine-session/sql-states.ts'
import { cancelledError } from '../../engines/engine-errors.ts'
import type { RoleLogin } from '../../engines/postgres/connections/role-login.ts'
import type { RoleLinks } from '../../postgres-relay/links/role-links.ts'
import { ServerRefusal } from '../../postgres-relay/failures/report.ts'
import type { MessageHolder, MessageMemory } from './limits/message-memory.ts'
import type { SlotHolder } from './limits/connection-slots.ts'
import { type LoginEffect, LoginMachine, type LoginRules } from './login/login-machine.ts'
import type { ClientOutput, ClientSession, Login } from '../../postgres-protocol/session.ts'
import type { RelayDeps } from '../../postgres-relay/inspection.ts'
import { MESSAGE_HEAD_BYTES } from '../../postgres-protocol/wire/message-splitter.ts'
import { type Clock } from '../../base/time/clock.ts'
import { reportOfAbsence } from './login/database-check.ts'
import type { RoleRechecks } from './login/role-rechecks.ts'
import { reportsOf } from './login/reports.ts'

/** Size limit of a message before the login, when the sender is not authenticated. */
const LOGIN_MESSAGE_BYTES_MAX = 10_000
const MESSAGE_BYTES_MAX = 64 << 20
const NO_BYTES = Buffer.alloc(0)
/** First byte of a TLS handshake that the client begins without an SSLRequest. */
const TLS_HANDSHAKE = 0x16
/** Time for a client to read its last message and to close the connection. */
const CLOSE_MS = 5_000
/** Time for the rest of a message that must come before the last one. */
const FAREWELL_MS = 1_000
/** Time for the last statements of a client that sends no more. It may be gone altogether. */
const HALF_CLOSED_MS = 5_000
/** A half-closed client gets a harmless message this often. The write fails if it has gone. */
const PROBE_MS = 250
const PROBE = Buffer.from(new ServerMessages().parameterStatus('integer_datetimes', 'on').take())
/** A stopping node lets a login go on this long: amid TLS, a client could not read the refusal. */
const LAST_LOGIN_MS = 1_000
const TERMINATE = Buffer.from('X\0\0\0\x04')

/** Severity fields of a fatal error. They must come first in the message. */
const FATAL: ReportFields = { S: 'FATAL', V: 'FATAL' }
const STOPPING: ReportFields = {
  C: '57P01',
  M: 'terminating connection because the node stops',
  H: 'Connect again, or to another node.',
}
const CANNOT_CONNECT_NOW = '57P03'
const NO_SERVER: ReportFields = {
  C: CANNOT_CONNECT_NOW,
  M: 'no server of the database answers, so the node cannot tell whether the user is one of its roles',
  H: 'Connect again later.',
}
export const SHUTTING_DOWN = {
  C: CANNOT_CONNECT_NOW,
  M: 'the node is shutting down',
  H: 'Connect to another node.',
} as const

export interface SecuredSocket {
  readonly socket: Socket
  /** Certificate hash for channel binding; null if the certificate allows none. */
  readonly certificateHash: Buffer | null
}

export interface ConnectionDeps {
  readonly rules: LoginRules
  readonly services: ClientServices
  readonly memory: MessageMemory
  readonly clock: Pick<Clock, 'nowMs'>
  /** Whether the client runs as the node's Unix user. */
  isOwnUser(): Promise<boolean>
  /** Returns why the session is refused; null if it is admitted. */
  admit(connection: ClientConnection, login: Login): ReportFields | null
  linksOf(database: string, role: RoleLogin): RoleLinks
  readonly rechecks: Pick<RoleRechecks, 'add'>
  openSession(deps: Pick<RelayDeps, 'login' | 'role' | 'output' | 'processId'>): ClientSession
  /** Upgrades the socket to TLS. `isDirect` means that the client sent no SSLRequest. */
  secure(socket: Socket, isDirect: boolean): Promise<SecuredSocket>
  handleEnd(reason: CloseReason, text: string): void
  handleWrongPassword(): void
  handleClosed(connection: ClientConnection): void
}

/** The last error, while the client still lacks so many bytes of an earlier message. */
interface Farewell {
  readonly error: Buffer
  missingBytes: number
}

export class ClientConnection implements ClientOutput, SlotHolder, MessageHolder {
  readonly #deps: ConnectionDeps
  readonly #messages = new ClientMessages(LOGIN_MESSAGE_BYTES_MAX)
  /** Ends the waits of the login; null after it. */
  #loginWaits: AbortController | null = new AbortController()
  /** The refusal that follows the authentication, if no server has the database. */
  #absence: ReportFields | null = null
  /**
   * AuthenticationOk, which is held back until the next message. libpq tries its next host after
   * 57P03 only if it has not been accepted yet.
   */
  #acceptance: Buffer | null = null
  #socket: Socket
  #stopReading: () => void
  /** Runs the login; null once the login has ended. */
  #machine: LoginMachine | null
  #login: Login | null = null
  /** The names that the client gave, once its login has reached a server or succeeded. */
  claimedLogin: Login | null = null
  /** The connections of the client's own role, once a server has accepted it. */
  #role: RoleLinks | undefined
  /** Whether the client has proved to be the node's Unix user. */
  isOwner = false
  #session: ClientSession | null = null
  #processId = 0
  #hasReceived = false
  #isEnding = false
  #isSessionClosed = false
  #hasGreeted = false
  answeredMs = -Infinity
  /** Set once the client has closed its side of the connection. */
  #halfClosed: NodeJS.Timeout | null = null
  /**
   * Bytes of a refused message that have yet to arrive. The connection stays open for them, since
   * libpq drops the error if the connection closes while it sends.
   */
  #unreadBytes = 0
  #farewell: Farewell | null = null

  constructor(socket: Socket, deps: ConnectionDeps) {
    this.#deps = deps
    this.#machine = new LoginMachine(deps.rules)
    this.#socket = socket
    this.#stopReading = this.#follow(socket)
    socket.once(
      'close',
      guarded(() => this.#handleClosed()),
    )
  }

  get socket(): Socket {
    return this.#socket
  }

  /** Null until the client has logged in. */
  get login(): Login | null {
    return this.#login
  }

  /** Whether the login waits for the node or a server, and not for the client. */
  get isLoginWaiting(): boolean {
    return this.#machine === null && !this.#isEnding
  }

  /** Whether a server has accepted the client as one of its roles. */
  get isRole(): boolean {
    return this.#role !== undefined
  }

  write(messages: Buffer): boolean {
    if (this.#farewell !== null) return this.#finishMessage(messages, this.#farewell)
    // A write after the end would destroy the socket, and the last message with it.
    return this.#isEnding || writeTo(this.#socket, this.#afterAcceptance(messages))
  }

  #finishMessage(bytes: Buffer, farewell: Farewell): boolean {
    const rest = bytes.subarray(0, farewell.missingBytes)
    farewell.missingBytes -= rest.length
    if (farewell.missingBytes > 0) return writeTo(this.#socket, rest)
    this.end(Buffer.concat([rest, farewell.error]))
    return true
  }

  end(messages: Buffer = NO_BYTES): void {
    if (this.#isEnding) return
    this.#isEnding = true
    this.#farewell = null
    if (this.#unreadBytes > 0) this.#socket.write(messages)
    else this.#socket.end(this.#afterAcceptance(messages))
    this.#socket.resume()
    this.#socket.setTimeout(CLOSE_MS, () => this.#socket.destroy())
    // Locks must not wait for the client to close its side. The session may be the caller.
    queueMicrotask(guarded(() => this.#closeSession()))
  }

  #closeSession(): void {
    if (this.#session === null || this.#isSessionClosed) return
    this.#isSessionClosed = true
    this.#session.close()
  }

  setReading(isReading: boolean): void {
    if (isReading || this.#isEnding) this.#socket.resume()
    else this.#socket.pause()
  }

  /** Ends the connection after the current transaction, or when the signal aborts. */
  async drain(signal: AbortSignal): Promise<void> {
    await this.#session?.drain(signal)
    this.stop()
  }

  stop(fields: ReportFields = this.#hasGreeted ? STOPPING : SHUTTING_DOWN): void {
    const refuse = (): void => this.#refuse('stopped', fields)
    if (this.#machine === null) refuse()
    else setTimeout(guarded(refuse), LAST_LOGIN_MS).unref()
  }

  drop(reason: 'refused' | 'unauthenticated' | 'stalled'): void {
    this.#isEnding = true
    this.#deps.handleEnd(reason, 'closed')
    this.#socket.destroy()
  }

  dropMessages(): void {
    this.#refuse('memory', {
      C: '53200',
      M: 'clients hold back the rest of too many large messages',
      H: 'Send large values one after the other.',
    })
  }

  readonly #handleData = (chunk: Buffer): void => {
    if (this.#isEnding) {
      this.#unreadBytes -= chunk.length
      if (this.#unreadBytes <= 0) this.#socket.end()
      return
    }
    if (this.#farewell !== null) return
    try {
      if (this.#session === null) this.#logIn(chunk)
      else {
        const messages = this.#messages.push(chunk)
        this.#deps.memory.hold(this, this.#messages.heldBytes)
        if (messages !== null) this.#session.receive(messages)
      }
    } catch (error) {
      if (error instanceof MessageTooLarge) this.#refuseLarge(error)
      else if (error instanceof EarlyTerminate) this.end()
      else if (error instanceof ProtocolViolation)
        this.#refuse('junk', { C: '08P01', M: error.message })
      else reportUnexpected(error, this.#fail)
    }
  }

  readonly #fail = (): void => this.end(new ServerMessages().error(UNEXPECTED).take())

  /** Returns a function that stops the reading. */
  #follow(socket: Socket): () => void {
    socket.on(
      'drain',
      guarded(() => this.#session?.handleDrained(), this.#fail),
    )
    // Ignore socket errors: a `close` event follows and cleans up.
    socket.on('error', () => undefined)
    socket.allowHalfOpen = true
    socket.once(
      'end',
      guarded(() => this.#handleHalfClosed(), this.#fail),
    )
    return readFrom(socket, this.#handleData)
  }

  /** PostgreSQL answers what the client has sent before its end, and then closes. */
  #handleHalfClosed(): void {
    if (this.#isEnding && !this.#socket.writableEnded) this.#socket.end()
    if (this.#isEnding) return
    let waitedMs = 0
    const probe = (): void => {
      if ((waitedMs += PROBE_MS) >= HALF_CLOSED_MS) this.end()
      else if (this.#hasGreeted && this.#session?.missingBytes === 0) this.write(PROBE)
    }
    this.#halfClosed ??= setInterval(guarded(probe), PROBE_MS).unref()
    if (this.#machine !== null) this.end()
    else if (this.#hasGreeted) this.#session?.receive(TERMINATE)
  }

  #handleClosed(): void {
    this.#isEnding = true
    clearTimeout(this.#halfClosed ?? undefined)
    this.#loginWaits?.abort(cancelledError())
    this.#deps.services.cancels.keys.delete(this.#processId)
    this.#deps.memory.hold(this, 0)
    this.#deps.handleClosed(this)
    this.#closeSession()
  }

  #logIn(received: Buffer): void {
    const isFirst = !this.#hasReceived
    this.#hasReceived = true
    if (isFirst && received[0] === TLS_HANDSHAKE && this.#deps.rules.offersTls) {
      background(this.#secure(received), this.#fail)
      return
    }
    let chunk = received
    while (this.#machine !== null) {
      const packet = this.#machine.isAuthenticating
        ? this.#messages.pushOne(chunk)
        : this.#messages.pushStartup(chunk)
      if (packet === null) return
      const effects = this.#machine.isAuthenticating
        ? this.#machine.handleMessage(
            String.fromCharCode(packet[0] as number),
            packet.subarray(MESSAGE_HEAD_BYTES),
          )
        : this.#machine.handlePacket(packet)
      this.#performAll(effects)
      chunk = NO_BYTES
    }
  }

  #performAll(effects: readonly LoginEffect[]): void {
    for (const [at, effect] of effects.entries())
      if (effect.kind === 'send' && effects[at + 1]?.kind === 'logged-in')
        this.#acceptance = effect.bytes
      else this.#perform(effect)
  }

  #afterAcceptance(messages: Buffer): Buffer {
    const acceptance = this.#acceptance
    this.#acceptance = null
    return acceptance === null ? messages : Buffer.concat([acceptance, messages])
  }

  #perform(effect: LoginEffect): void {
    switch (effect.kind) {
      case 'send':
        this.write(effect.bytes)
        break
      case 'secure':
        // Bytes that arrived before the encryption may have been injected by a third party.
        if (this.#messages.heldBytes > 0)
          throw new ProtocolViolation('received unencrypted data after SSL request')
        this.write(Buffer.from('S'))
        background(this.#secure(null), this.#fail)
        break
      case 'cancel':
        this.#machine = null
        // Clients take the close as the sign that the request cannot hit their next statement.
        background(this.#deps.services.cancels.deliver(effect).finally(() => this.end()))
        break
      case 'logged-in':
        this.isOwner = this.#machine?.isOwner === true
        this.#machine = null
        background(this.#begin(effect.login, effect.minor), this.#fail)
        break
      case 'find':
        background(this.#find(effect.database), this.#fail)
        break
      case 'identify':
        background(this.#identify(), this.#fail)
        break
      case 'name':
        background(this.#askName(effect), this.#fail)
        break
      case 'challenge':
      case 'proof':
        background(this.#askScram(effect), this.#fail)
        break
      case 'verify':
        background(this.#verify(effect.database, effect.role), this.#fail)
        break
      case 'wrong-password':
        this.#deps.handleWrongPassword()
        break
      case 'end':
        this.#machine = null
        this.#deps.handleEnd(effect.isJunk ? 'junk' : 'unauthenticated', effect.reason)
        this.end(effect.bytes)
        break
    }
  }

  /** Starts TLS. `begun` holds the first bytes of a handshake that came without an SSLRequest. */
  async #secure(begun: Buffer | null): Promise<void> {
    const plain = this.#socket
    this.#stopReading()
    plain.pause()
    if (begun !== null) plain.unshift(begun)
    try {
      const { socket, certificateHash } = await this.#deps.secure(plain, begun !== null)
      this.#socket = socket
      this.#machine?.handleSecured(certificateHash)
      this.#stopReading = this.#follow(socket)
    } catch (error) {
      this.#deps.handleEnd('junk', (error as Error).message)
      plain.destroy()
    }
  }

  /** The wait for a server has its own bound, and does not count against the client. */
  #suspendLogin(): LoginMachine {
    const machine = this.#machine as LoginMachine
    this.#machine = null
    this.answeredMs = Infinity
    this.claimedLogin ??= machine.claimedLogin
    this.setReading(false)
    return machine
  }

  #resumeLogin(machine: LoginMachine): void {
    this.#machine = machine
    this.answeredMs = this.#deps.clock.nowMs()
    this.setReading(true)
  }

  /** Looks for the database at the servers. The client is not read meanwhile. */
  async #find(database: string): Promise<void> {
    const machine = this.#suspendLogin()
    const { signal } = this.#loginWaits as AbortController
    const absent = await this.#deps.services.find(database, signal)
    this.#absence = absent && reportOfAbsence(database, absent.absence)
    const unserved = this.#absence ?? (await this.#deps.services.checkServed(database, signal))
    if (this.#isEnding) return
    this.#resumeLogin(machine)
    // No server can check a role without its database. While the nodes of a database are away,
    // nobody knows whether it has roles, and a right password would count as a wrong one.
    const isAway = unserved?.['C'] === CANNOT_CONNECT_NOW
    const refusal = isAway || absent?.hasServerRoles === true ? unserved : null
    const effects = refusal === null ? machine.handleFound() : machine.handleRefused(refusal)
    this.#performAll(effects)
  }

  async #identify(): Promise<void> {
    const machine = this.#suspendLogin()
    const isOwner = await this.#deps.isOwnUser()
    if (this.#isEnding) return
    this.#resumeLogin(machine)
    this.#performAll(machine.handleCaller(isOwner))
  }

  async #askName({ database, name }: Extract<LoginEffect, { kind: 'name' }>): Promise<void> {
    const machine = this.#suspendLogin()
    const { signal } = this.#loginWaits as AbortController
    const { services } = this.#deps
    const refusal = this.#absence ?? (await services.checkServed(database, signal))
    const isOther = refusal === null ? await services.isOtherRole(database, name) : null
    if (isOther === null) return this.#refuse('refused', refusal ?? NO_SERVER)
    if (this.#isEnding) return
    this.#resumeLogin(machine)
    this.#performAll(machine.handleName(isOther))
  }

  /** Runs a step of a role's SCRAM login. The client is not read meanwhile. */
  async #askScram(effect: Extract<LoginEffect, { kind: 'challenge' | 'proof' }>): Promise<void> {
    const machine = this.#suspendLogin()
    const { challenge = null, keys = null } = await this.#deps.services.askScram(
      effect.kind === 'proof' ? { ...effect, ask: 'proof' } : { ...effect, ask: 'challenge' },
      (this.#loginWaits as AbortController).signal,
    )
    // A wrong proof counts as a guess even if the client has left.
    if (this.#isEnding && keys !== false) return
    this.#resumeLogin(machine)
    const effects =
      effect.kind === 'proof' ? machine.handleKeys(keys) : machine.handleChallenge(challenge)
    this.#performAll(effects)
  }

  /** Lets a server check the client's role. The client is not read meanwhile. */
  async #verify(database: string, role: RoleLogin): Promise<void> {
    const machine = this.#suspendLogin()
    const { signal } = this.#loginWaits as AbortController
    const client = {
      isOpen: () => !this.#isEnding,
      handleTerminated: () => this.#deps.rechecks.add(database, role, this),
    }
    const links = this.#deps.linksOf(database, { ...role, client })
    let refusal = await this.#deps.services.checkServed(database, signal)
    try {
      if (refusal === null) await links.logIn(signal)
    } catch (error) {
      if (isBug(error)) throw error
      refusal = reportOfLogin(error)
    }
    if (refusal === null) this.#role = links
    // A refusal counts as a guess even if the client has left.
    if (refusal === null && this.#isEnding) return
    this.#resumeLogin(machine)
    const effects = refusal === null ? machine.handleAccepted() : machine.handleRefused(refusal)
    this.#performAll(effects)
  }

  async #cancel(): Promise<void> {
    await this.#session?.cancel()
  }

  async #begin(login: Login, minor: number): Promise<void> {
    const { services, admit, openSession } = this.#deps
    const refusal = admit(this, login)
    if (refusal !== null) {
      this.#refuse('refused', refusal)
      return
    }
    this.#login = login
    this.claimedLogin = login
    this.setReading(false)
    const { signal } = this.#loginWaits as AbortController
    const unserved = this.#absence ?? (await services.checkServed(login.database, signal))
    this.#loginWaits = null
    if (unserved !== null) this.#refuse('refused', unserved)
    if (this.#isEnding) return
    const { processId, key } = services.cancels.keys.add(
      minor,
      () => this.#cancel().catch((error: unknown) => reportUnexpected(error, this.#fail)),
      { database: login.database, role: this.#role?.user ?? null, end: () => this.terminate() },
    )
    this.#processId = processId
    try {
      const session = openSession({ login, role: this.#role, output: this, processId })
      this.#session = session
      const reply = new ServerMessages().raw(reportsOf(await session.begin()))
      this.write(reply.backendKey(processId, key).readyForQuery('I').take())
      this.#messages.allow(MESSAGE_BYTES_MAX)
      this.setReading(true)
      if (this.#messages.heldBytes > 0) this.#handleData(NO_BYTES)
      this.#hasGreeted = true
      if (this.#halfClosed !== null) this.#handleHalfClosed()
    } catch (error) {
      if (isBug(error)) throw error
      this.#refuse('refused', reportOfLogin(error))
    }
  }

  /** Ends the session on somebody else's order. */
  terminate(): void {
    this.stop({ C: '57P01', M: 'terminating connection due to administrator command' })
    // The transaction and its locks must not wait for a client that hangs.
    setImmediate(() => this.socket.destroy())
  }

  #refuseLarge({ bytes, missingBytes }: MessageTooLarge): void {
    this.#unreadBytes = missingBytes
    this.#refuse('junk', {
      C: '08P01',
      M: `a message of ${bytes} bytes is too large: a statement or its parameters may have ${MESSAGE_BYTES_MAX >> 20} MiB`,
      H: 'Split the statement, or load the rows with COPY.',
    })
  }

  #refuse(reason: CloseReason, fields: ReportFields): void {
    if (this.#isEnding || this.#farewell !== null) return
    if (fields['C'] === CANNOT_CONNECT_NOW) this.#acceptance = null
    this.#deps.handleEnd(reason, fields['M'] ?? '')
    const error = new ServerMessages().error({ ...FATAL, ...fields, ...FATAL }).take()
    const missingBytes = this.#session?.missingBytes ?? 0
    if (missingBytes === 0) return this.end(error)
    // The client would read the error as the rest of a row.
    this.#farewell = { error, missingBytes }
    setTimeout(
      guarded(() => this.end()),
      FAREWELL_MS,
    ).unref()
  }
}

/** A server's own error reaches the client unchanged. */
function reportOfLogin(error: unknown): ReportFields {
  return error instanceof ServerRefusal ? error.report : reportError(error, 0)
}
