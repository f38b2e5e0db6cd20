/**
 * What a node does with each connection parameter: all those of libpq 18 (manual, "Parameter Key
 * Words"), its own, and some of other drivers. A restriction never counts as harmless.
 */

export interface Parameter {
  /** A `harmless` parameter has no effect; a `refused` one is accepted only with its `choices`. */
  readonly use: 'enforced' | 'harmless' | 'refused'
  /** The environment variable that gives the default. */
  readonly variable?: string
  /** The values of libpq that a node accepts; any value if absent. */
  readonly choices?: readonly string[]
  /** The next step for a value that a node cannot enforce. */
  readonly nextStep?: string
}

const SSL_MODES = [
  'disable',
  'allow',
  'prefer',
  'require',
  'verify-ca',
  'verify-full',
  'no-verify',
] as const
export type SslMode = (typeof SSL_MODES)[number]

const SESSION_ATTRIBUTES = [
  'any',
  'read-write',
  'read-only',
  'primary',
  'standby',
  'prefer-standby',
] as const
export type SessionAttributes = (typeof SESSION_ATTRIBUTES)[number]

export const TLS_VERSIONS = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const

const ENFORCED: Parameter = { use: 'enforced' }
const HARMLESS: Parameter = { use: 'harmless' }
const SCRAM_KEY: Parameter = {
  use: 'refused',
  choices: [],
  nextStep: 'Leave out the SCRAM keys, and put the password into a file named by passfile.',
}

function enforced(variable: string, choices?: readonly string[]): Parameter {
  return { use: 'enforced', variable, ...(choices === undefined ? {} : { choices }) }
}

export const PARAMETERS: Readonly<Record<string, Parameter>> = {
  // The server and the session.
  host: enforced('PGHOST'),
  hostaddr: enforced('PGHOSTADDR'),
  port: enforced('PGPORT'),
  dbname: enforced('PGDATABASE'),
  service: enforced('PGSERVICE'),
  options: enforced('PGOPTIONS'),
  application_name: enforced('PGAPPNAME'),
  connect_timeout: enforced('PGCONNECT_TIMEOUT'),
  target_session_attrs: enforced('PGTARGETSESSIONATTRS', SESSION_ATTRIBUTES),
  load_balance_hosts: enforced('PGLOADBALANCEHOSTS', ['disable', 'random']),
  max_protocol_version: enforced('PGMAXPROTOCOLVERSION', ['3.0', '3.2', 'latest']),
  min_protocol_version: {
    use: 'refused',
    variable: 'PGMINPROTOCOLVERSION',
    choices: ['3.0'],
    nextStep: 'Leave out min_protocol_version: a node speaks protocol 3.0 to its server.',
  },
  replication: {
    use: 'refused',
    choices: ['false', 'off', 'no', '0'],
    nextStep: 'Leave out replication: a node needs ordinary sessions.',
  },

  // The login. A URL must not hold the two passwords; a service file may.
  user: enforced('PGUSER'),
  password: ENFORCED,
  sslpassword: ENFORCED,
  passfile: enforced('PGPASSFILE'),
  require_auth: enforced('PGREQUIREAUTH'),
  channel_binding: enforced('PGCHANNELBINDING', ['disable', 'prefer', 'require']),
  scram_client_key: SCRAM_KEY,
  scram_server_key: SCRAM_KEY,
  // Refused for a Unix socket. It means nothing over TCP, in libpq too.
  requirepeer: enforced('PGREQUIREPEER'),

  // Encryption. `requiressl` stands before `sslmode`, so that PGSSLMODE overrides PGREQUIRESSL.
  requiressl: enforced('PGREQUIRESSL'),
  sslmode: enforced('PGSSLMODE', SSL_MODES),
  sslnegotiation: enforced('PGSSLNEGOTIATION', ['postgres', 'direct']),
  sslrootcert: enforced('PGSSLROOTCERT'),
  sslcert: enforced('PGSSLCERT'),
  sslkey: enforced('PGSSLKEY'),
  sslcrl: enforced('PGSSLCRL'),
  sslcrldir: enforced('PGSSLCRLDIR'),
  sslsni: enforced('PGSSLSNI'),
  ssl_min_protocol_version: enforced('PGSSLMINPROTOCOLVERSION', TLS_VERSIONS),
  ssl_max_protocol_version: enforced('PGSSLMAXPROTOCOLVERSION', TLS_VERSIONS),
  sslcertmode: {
    ...enforced('PGSSLCERTMODE', ['disable', 'allow']),
    nextStep:
      'Use sslcertmode=allow or disable: a node cannot tell whether the server asked for its certificate. Demand it with clientcert in pg_hba.conf.',
  },
  gssencmode: {
    use: 'refused',
    variable: 'PGGSSENCMODE',
    choices: ['disable', 'prefer'],
    nextStep: 'Encrypt with sslmode=verify-full instead of gssencmode: a node has no GSSAPI.',
  },

  // The node's own, and settings of the server as `pg` takes them.
  connections: ENFORCED,
  pool: ENFORCED,
  statement_timeout: ENFORCED,
  lock_timeout: ENFORCED,
  idle_in_transaction_session_timeout: ENFORCED,

  // Tuning, and details of logins that a node never makes.
  client_encoding: HARMLESS,
  fallback_application_name: HARMLESS,
  keepalives: HARMLESS,
  keepalives_count: HARMLESS,
  keepalives_idle: HARMLESS,
  keepalives_interval: HARMLESS,
  tcp_user_timeout: HARMLESS,
  sslcompression: HARMLESS,
  sslkeylogfile: HARMLESS,
  gssdelegation: HARMLESS,
  gsslib: HARMLESS,
  krbsrvname: HARMLESS,
  oauth_issuer: HARMLESS,
  oauth_client_id: HARMLESS,
  oauth_client_secret: HARMLESS,
  oauth_scope: HARMLESS,

  // Prisma and the client `pg`.
  schema: HARMLESS,
  connection_limit: HARMLESS,
  pool_timeout: HARMLESS,
  pgbouncer: HARMLESS,
  statement_cache_size: HARMLESS,
  uselibpqcompat: HARMLESS,
  query_timeout: HARMLESS,
  encoding: HARMLESS,
}

export function isKnown(name: string): boolean {
  return Object.hasOwn(PARAMETERS, name)
}
