/** Options for PostgreSQL clients. */
import { httpListen, inRange, path } from '../../base/options/forms.ts'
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
