/** Opens the messages between programs, including those of the product itself. */
import type { NodeMessages } from './types.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { openPlane, type Stoppable } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { MembershipPlane } from '../membership/open-membership.ts'
import { findMember } from '../membership/member-lookup.ts'
import { MessageDriver } from './driver.ts'
import { Handlers } from './handlers.ts'
import { serveProgram } from './local-programs.ts'
import { MessageService, type Receiver } from './message-service.ts'
import { pause } from '../../base/time/clock.ts'
import { isExpected } from '../membership/core/members/member-table.ts'

const FOUND_MAX = 1_024
const DRAIN_CHECK_MS = 10
/**
 * Maximum time for which a stopping node waits for confirmations: two nodes that stop together
 * would otherwise wait for each other.
 */
const CONFIRMATION_WAIT_MS = 1_000

interface MessagesDeps extends PlaneDeps {
  readonly membership: Pick<
    MembershipPlane,
    'self' | 'mesh' | 'members' | 'nameOf' | 'access' | 'permissions' | 'listeners'
  >
}

export interface MessagesPlane extends Stoppable {
  /** Messages of programs on this node. */
  readonly programs: NodeMessages
  /**
   * Messages of the product, whose types start with `reedbase.`. Senders receive the error codes of
   * their handlers. Each handler checks the sender's permissions itself.
   */
  readonly product: Pick<MessageService, 'send' | 'request' | 'broadcast' | 'handle'>
  /** Serves a program that is a client of this node. */
  readonly accept: (stream: ByteStream) => void
  /** Starts to receive messages. */
  start(): Promise<void>
  /** Call it once the node runs. Types without a handler are refused a few seconds later. */
  handleStarted(): void
  /** Stops calling handlers, and waits for running ones and for confirmations. */
  drain(boundMs: number): Promise<void>
  counters(): object
}

export async function openMessages(deps: MessagesDeps): Promise<MessagesPlane> {
  const { membership, clock, random, log } = deps
  const { self, mesh, members, nameOf, permissions, listeners } = membership
  return await openPlane(log, (closers) => {
    const handlers = new Handlers({
      clock,
      selfPeerId: self.peerId,
      nameOf,
      refusalOf: (peerId, type) => permissions.messageRefusal(peerId, type),
    })
    const driver = new MessageDriver({
      selfPeerId: self.peerId,
      streams: mesh,
      clock,
      random,
      log,
      handle: handlers.handle,
    })
    closers.keep('messages', driver)
    closers.keep('handlers', handlers)
    listeners.add({
      handleEvent: ({ type, record }) => {
        if (type === 'member-joined' || type === 'member-returning')
          driver.handleSeen(record.peerId)
      },
      handleGone: (peerId) => driver.handleGone(peerId),
      handleForgotten: (peerId) => driver.handleForgotten(peerId),
    })
    const isGone = (peerId: string): boolean =>
      ['failed', 'left'].includes(members.stateOf(peerId) ?? '')
    // A member on probation answers again, and recovery must not wait for its readmission.
    const isAway = (peerId: string): boolean =>
      isGone(peerId) && (members.member(peerId)?.probationUntilMs ?? null) === null
    const service = (group: 'product' | 'program'): MessageService =>
      new MessageService({ driver, handlers, group, isGone: group === 'product' ? isAway : isGone })
    const programs = programMessages(membership, service('program'))
    return {
      product: service('product'),
      programs,
      accept: (stream) => serveProgram(stream, programs),
      start: () => driver.start(),
      handleStarted: () => handlers.handleStarted(),
      drain: async (boundMs) => {
        handlers.drain()
        const startedMs = clock.nowMs()
        const isBusy = (): boolean => {
          const forMs = clock.nowMs() - startedMs
          return (
            (handlers.isBusy && forMs < boundMs) ||
            (!driver.isQuiet && forMs < Math.min(boundMs, CONFIRMATION_WAIT_MS))
          )
        }
        while (isBusy()) await pause(clock, DRAIN_CHECK_MS)
      },
      counters: () => driver.counters,
    }
  })
}

function programMessages(
  { self, members, nameOf, listeners }: MessagesDeps['membership'],
  service: MessageService,
): NodeMessages {
  const known = () => [
    { peerId: self.peerId, name: nameOf(self.peerId), state: 'alive' as const, isExpected: true },
    ...members.members().map((member) => ({
      peerId: member.signed.record.peerId,
      name: nameOf(member.signed.record.peerId),
      state: member.state,
      isExpected: isExpected(member),
    })),
  ]
  /** Members by the names that programs have used. Any change of the members clears it. */
  const found = new RecentMap<string, Receiver>(FOUND_MAX)
  listeners.add({ handleEvent: () => found.clear() })
  const find = (to: string): Receiver => {
    let receiver = found.get(to)
    if (receiver === undefined) {
      // Convert the value: JavaScript programs may pass anything.
      receiver = findMember(String(to), known())
      found.set(to, receiver)
    }
    return receiver
  }
  return {
    // Async functions, so that an unknown member rejects instead of throwing.
    send: async (to, type, body, options) => await service.send(find(to), type, body, options),
    request: async <Reply>(...[to, type, body, options]: Parameters<NodeMessages['request']>) =>
      (await service.request(find(to), type, body, options)) as Reply,
    broadcast: async (type, body, options) =>
      await service.broadcast(
        known().filter((member) => member.isExpected),
        type,
        body,
        options,
      ),
    handle: (type, handler) => service.handle(type, handler),
  }
}
