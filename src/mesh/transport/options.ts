/** Options for the sockets between nodes. */
import { host, inRange, label, listen, onOff } from '../../base/options/forms.ts'
import type { Fields, OptionSpecs } from '../../base/options/specs.ts'

export const TRANSPORT_OPTION_SPECS = {
  listen: {
    form: listen,
    default: '127.0.0.1:7400',
    help: 'IP address and port for other nodes, TCP and UDP. Set it to 0.0.0.0:7400 to let nodes on other hosts connect; port 0 picks a free port.',
  },
  advertise: {
    form: host,
    default: null,
    help: 'Host or host:port at which other nodes reach this one; by default they find it themselves. Set it behind NAT that forwards another port, or to invite from behind NAT.',
  },
  cluster: {
    form: label,
    default: 'reedbase',
    help: 'Name of the cluster. Set it to keep clusters apart: nodes with different names never join, even with the same key.',
  },
  insecure: {
    form: onOff,
    default: false,
    help: 'Listen beyond loopback without a cluster key. Set it only on a trusted network: anyone who reaches the port can join.',
  },
  connectionsMax: {
    form: inRange({ unit: 'count', min: 4, max: 4096 }),
    default: '128',
    help: 'Maximum number of nodes that this one stays connected to; connections of application nodes do not count. Raise it in larger meshes, where gossip is otherwise relayed and arrives several times; each takes memory and a file descriptor.',
  },
} as const satisfies OptionSpecs

export type TransportOptions = Fields<typeof TRANSPORT_OPTION_SPECS> & {
  /** Without a port from the user, a taken default port is replaced by a free one. */
  readonly isListenGiven: boolean
}
