import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'

export interface TransportWrap {
  /** Adapts each new connection before anything is written to it. */
  readonly connection: (connection: MultiaddrConnection) => MultiaddrConnection
  /** Runs around the upgrade of an inbound connection, which includes its handshake. */
  readonly inbound?: (
    connection: MultiaddrConnection,
    upgrade: () => Promise<void>,
  ) => Promise<void>
}

/** Wraps the upgrader that a transport hands its new connections to. */
export function wrapTransport<Components>(
  factory: (components: Components) => Transport,
  wrap: TransportWrap,
): (components: Components) => Transport {
  return (components) => {
    const transport = factory(components)
    const dial = transport.dial.bind(transport)
    const createListener = transport.createListener.bind(transport)
    transport.dial = (address, options) =>
      dial(address, { ...options, upgrader: wrapped(options.upgrader, wrap) })
    transport.createListener = (options) =>
      createListener({ ...options, upgrader: wrapped(options.upgrader, wrap) })
    return transport
  }
}

function wrapped(
  upgrader: Upgrader,
  { connection: adapt, inbound = (_connection, upgrade) => upgrade() }: TransportWrap,
): Upgrader {
  const upgradeOutbound: Upgrader['upgradeOutbound'] = (connection, options) =>
    upgrader.upgradeOutbound(adapt(connection), options)
  return {
    upgradeInbound: (connection, options) =>
      inbound(connection, () => upgrader.upgradeInbound(adapt(connection), options)),
    upgradeOutbound,
    createInboundAbortSignal: (signal) => upgrader.createInboundAbortSignal(signal),
    getStreamMuxers: () => upgrader.getStreamMuxers(),
    getConnectionEncrypters: () => upgrader.getConnectionEncrypters(),
  }
}
