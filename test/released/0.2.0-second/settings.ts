/** Every setting of 0.2.0-second, with a value other than its default: those of 0.2.0, and more. */
import type { NodeSettings } from 'reedbase-mesh'
import * as earlier from '../0.2.0/settings.ts'
import type { SettingName } from '../recordings.ts'

const peerId = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'

export const SETTINGS: NodeSettings = {
  ...earlier.SETTINGS,
  join: '10.0.0.1:7400',
  discover: true,
  peers: {
    queries: [peerId],
    writes: 'none',
    keys: 'none',
    settings: [peerId],
    messages: { 'jobs.*': 'none', news: [peerId] },
  },
  coordination: 'etcd://etcd1:2379,etcd2:2379',
  coordinationPace: 'fast',
  labels: { gpu: '', tier: 'gold' },
  databases: {
    users: {
      path: './users',
      role: 'primary',
      threads: 2,
      memory: '512MB',
      strategy: 'adaptive',
      cpuThreshold: 70,
      memoryThreshold: 75,
      overloadLeaveMargin: 4,
      overloadDwell: '2s',
      slowAfter: '5s',
      slowRows: 1000,
    },
    files: { path: './files', serveStale: '10m' },
    orders: { path: 'postgres://app@db1.example.net:5432/orders' },
  },
  tableCacheSize: '20GB',
  postgres: {
    listen: '127.0.0.1:7433',
    tlsCert: './cert.pem',
    tlsKey: './key.pem',
    connectionsMax: 1999,
  },
  slowQueries: { after: '2s', rows: 99999 },
  alerts: { ...earlier.SETTINGS.alerts, receivers: ['slack=https://alerts.example.net/slack'] },
  upgradeCommand: './upgrade.sh',
}

/** Settings that are also flags of `rdb start` and environment variables; the others are in the configuration file only. */
export const NAMES: Readonly<Record<string, SettingName>> = {
  ...earlier.NAMES,
  join: { flag: '--join', variable: 'REEDBASE_JOIN' },
  discover: { flag: '--discover', variable: 'REEDBASE_DISCOVER' },
  'peers.queries': { flag: '--peers-queries', variable: 'REEDBASE_PEERS_QUERIES' },
  'peers.writes': { flag: '--peers-writes', variable: 'REEDBASE_PEERS_WRITES' },
  'peers.keys': { flag: '--peers-keys', variable: 'REEDBASE_PEERS_KEYS' },
  'peers.settings': { flag: '--peers-settings', variable: 'REEDBASE_PEERS_SETTINGS' },
  'peers.messages': {
    flag: '--peers-messages',
    variable: 'REEDBASE_PEERS_MESSAGES',
    texts: [`jobs.*=none;news=${peerId}`],
  },
  coordination: { flag: '--coordination', variable: 'REEDBASE_COORDINATION' },
  coordinationPace: { flag: '--coordination-pace', variable: 'REEDBASE_COORDINATION_PACE' },
  labels: { flag: '--label', variable: 'REEDBASE_LABELS', texts: ['gpu', 'tier=gold'] },
  databases: {
    flag: '--db',
    variable: 'REEDBASE_DATABASES',
    texts: [
      'users=./users,role=primary,threads=2,memory=512MB,strategy=adaptive,cpuThreshold=70,memoryThreshold=75,overloadLeaveMargin=4,overloadDwell=2s,slowAfter=5s,slowRows=1000',
      'files=./files,serveStale=10m',
      'orders=postgres://app@db1.example.net:5432/orders',
    ],
  },
  tableCacheSize: { flag: '--table-cache-size', variable: 'REEDBASE_TABLE_CACHE_SIZE' },
  'postgres.listen': { flag: '--postgres-listen', variable: 'REEDBASE_POSTGRES_LISTEN' },
  'postgres.tlsCert': { flag: '--postgres-tls-cert', variable: 'REEDBASE_POSTGRES_TLS_CERT' },
  'postgres.tlsKey': { flag: '--postgres-tls-key', variable: 'REEDBASE_POSTGRES_TLS_KEY' },
  'postgres.connectionsMax': {
    flag: '--postgres-connections-max',
    variable: 'REEDBASE_POSTGRES_CONNECTIONS_MAX',
  },
  'slowQueries.after': { flag: '--slow-queries-after', variable: 'REEDBASE_SLOW_QUERIES_AFTER' },
  'slowQueries.rows': { flag: '--slow-queries-rows', variable: 'REEDBASE_SLOW_QUERIES_ROWS' },
  'alerts.receivers': { flag: '--alert-receiver', variable: 'REEDBASE_ALERTS_RECEIVERS' },
  upgradeCommand: { flag: '--upgrade-command', variable: 'REEDBASE_UPGRADE_COMMAND' },
}
