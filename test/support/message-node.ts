/** Starts only the messages of a node, on a network in memory. */
import type { MessageHandler } from '../../src/mesh/messages/types.ts'
import { createRandom } from '../../src/base/core/random.ts'
import type { MeshError } from '../../src/base/errors.ts'
import { MessageDriver } from '../../src/mesh/messages/driver.ts'
import { Handlers } from '../../src/mesh/messages/handlers.ts'
import { MessageService, type Receiver } from '../../src/mesh/messages/message-service.ts'
import type { VirtualClock } from './clock.ts'
import { silentLog } from './log.ts'
import type { MemoryNetwork } from './memory-network.ts'

export interface MessageNode {
  readonly driver: MessageDriver
  readonly handlers: Handlers
  readonly service: MessageService
  readonly handle: (type: string, handler: MessageHandler<never>) => () => void
}

let seed = 0

/** Starts a node, which replaces an earlier one with this PeerId. */
export async function startMessageNode(
  network: MemoryNetwork,
  clock: VirtualClock,
  peerId: string,
  refusalOf: (peerId: string, type: string) => MeshError | null = () => null,
): Promise<MessageNode> {
  const handlers = new Handlers({
    clock,
    selfPeerId: peerId,
    nameOf: (id) => id.toUpperCase(),
    refusalOf,
  })
  const driver = new MessageDriver({
    selfPeerId: peerId,
    streams: network.node(peerId),
    clock,
    random: createRandom(++seed),
    log: silentLog,
    handle: handlers.handle,
  })
  await driver.start()
  handlers.handleStarted()
  const service = new MessageService({ driver, handlers, group: 'program', isGone: () => false })
  return { driver, handlers, service, handle: (type, handler) => service.handle(type, handler) }
}

export const receiver = (peerId: string): Receiver => ({ peerId, name: peerId.toUpperCase() })
