/** A libp2p service that moves the TCP listener. Only services get the transport manager. */
import type { Listener } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

interface Components {
  readonly transportManager: {
    getListeners(): Listener[]
    listen(addresses: Multiaddr[]): Promise<void>
  }
}

export interface ListenerMover {
  /** Opens the new listener, then closes the others and the connections that they accepted. */
  moveTo(address: Multiaddr): Promise<void>
}

export function listenerMover({ transportManager }: Components): ListenerMover {
  return {
    moveTo: async (address) => {
      const former = transportManager.getListeners()
      try {
        await transportManager.listen([address])
      } catch (error) {
        // The manager keeps a failed listener until that reports its end.
        for (const listener of transportManager.getListeners())
          if (!former.includes(listener)) listener.safeDispatchEvent('close')
        throw error
      }
      await Promise.all(former.map((listener) => listener.close()))
    },
  }
}
