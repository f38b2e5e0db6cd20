/** A PostgreSQL server for tests of sessions that borrow its connections: it answers on demand. */
import {
  freshState,
  type LinkReceiver,
  type LinkState,
  type ServerLink,
} from '../../src/engines/postgres/links/server-link.ts'
import type { PostgresEngine } from '../../src/engines/postgres/engine-options.ts'
import { ServerMessages } from '../../src/postgres-protocol/wire/server-messages.ts'
import { fakeEngine } from './fake-engine.ts'

export class LentLink implements ServerLink {
  readonly state: LinkState = freshState(new Map([['TimeZone', 'UTC']]))
  readonly receiver: LinkReceiver
  readonly isForSession = false
  /** What the session has sent, without the commands that clean up. */
  sent = ''
  readonly calls: string[] = []
  /** Whether `write` returns true. */
  takesMore = true
  discards = 0
  /** Resolves when the server has a cancel request. */
  cancelArrival = Promise.resolve()

  constructor(receiver: LinkReceiver) {
    this.receiver = receiver
  }

  write(messages: Buffer): boolean {
    const text = messages.toString('latin1')
    if (text.includes('DISCARD ALL')) {
      this.discards++
      this.answer(new ServerMessages().commandComplete('DISCARD ALL').readyForQuery('I').take())
      return true
    }
    this.sent += text
    return this.takesMore
  }

  answer(messages: Buffer): void {
    queueMicrotask(() => this.receiver.handleData(messages))
  }

  pause(): void {
    this.calls.push('pause')
  }

  resume(): void {
    this.calls.push('resume')
  }

  cancel(): Promise<void> {
    this.calls.push('cancel')
    return this.cancelArrival
  }

  park(): void {
    this.calls.push('park')
  }

  unpark(): boolean {
    return true
  }

  mayPin(): boolean {
    return true
  }

  pin(): void {
    this.calls.push('pin')
  }

  unpin(): void {
    this.calls.push('unpin')
  }

  release(state: string): void {
    this.calls.push(state)
  }
}

/** An engine that lends a `LentLink` each time. */
export function lentServer(
  changes: Partial<PostgresEngine> = {},
): PostgresEngine & { readonly links: LentLink[] } {
  const links: LentLink[] = []
  const borrow = (receiver: LinkReceiver): Promise<ServerLink> => {
    const link = new LentLink(receiver)
    links.push(link)
    return Promise.resolve(link)
  }
  const engine = fakeEngine({ ...changes, kind: 'postgres' }) as PostgresEngine
  return Object.assign(engine, { links, borrow })
}

/** A session that keeps what it gets. */
export class HeldReceiver implements LinkReceiver {
  received = ''
  drained = 0
  readonly losses: string[] = []
  readonly serverTimesMs: Array<number | undefined> = []

  handleData(chunk: Buffer, serverMs?: number): void {
    this.serverTimesMs.push(serverMs)
    this.received += chunk.toString('latin1')
  }

  handleDrained(): void {
    this.drained++
  }

  handleLost(loss: string): void {
    this.losses.push(loss)
  }

  isQuiet(): boolean {
    return true
  }
}
