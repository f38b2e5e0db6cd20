/** Options for PostgreSQL clients. */
import { httpListen, inRange, onOff, path } from '../../base/options/forms.ts'
import type { Fields, OptionSpecs } from '../../base/options/specs.ts'

export const POSTGRES_OPTION_SPECS = {
  'postgres.listen': {
    form: {
      ...httpListen,
      allowed: 'auto, off, or an IP address of this host and a port, such as 127.0.0.1:7432',
    },
    default: 'auto',
    help: 'Address for PostgreSQL clients, such as psql, drivers and BI tools. auto: 127.0.0.1:7432, or a free port if that is taken. Set off to close it, or an address to open it to other hosts, which needs a TLS certificate and users (rdb users:add).',
  },
  'postgres.sharePort': {
    form: onOff,
    default: false,
    help: 'Let nodes of the same user on this Linux host serve PostgreSQL clients on one port. A stopping node then takes no new client, and serves its open ones for the drain time. Set it on joined nodes with the same databases, to use several cores or to replace a node without a gap.',
  },
  'postgres.socketDir': {
    form: path,
    default: null,
    help: "Folder for a Unix socket for PostgreSQL clients, who give it as their host. Clients log in there as they do on loopback. Set it for applications on the node's host; with postgres.listen off, it is their only way in.",
  },
  'postgres.tlsCert': {
    form: path,
    default: null,
    help: 'PEM file with the TLS certificate and its chain for PostgreSQL clients; without it, they get that of http.tlsCert. Set it if the two need different ones.',
  },
  'postgres.tlsKey': {
    form: path,
    default: null,
    help: 'PEM file with the private key of the certificate. Set it together with postgres.tlsCert.',
  },
  'postgres.connectionsMax': {
    form: inRange({ unit: 'count', min: 1, max: 100_000 }),
    default: '2000',
    help: 'Maximum number of connected PostgreSQL clients; more are refused. Raise it for many clients.',
  },
} as const satisfies OptionSpecs

export type PostgresServerOptions = Fields<typeof POSTGRES_OPTION_SPECS>['postgres']

export function servesPostgres({ listen, socketDir }: PostgresServerOptions): boolean {
  return listen !== 'off' || socketDir !== null
}
