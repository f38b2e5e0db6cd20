/** Every setting of 0.6.0, with a value other than its default: those of 0.5.0, and more. */
import type { NodeSettings } from 'reedbase-mesh'
import * as earlier from '../0.5.0/settings.ts'
import type { SettingName } from '../recordings.ts'

export const SETTINGS: NodeSettings = {
  ...earlier.SETTINGS,
  queryTransport: 'libp2p',
  postgres: { ...earlier.SETTINGS.postgres, sharePort: true, socketDir: './sockets' },
  databases: {
    ...earlier.SETTINGS.databases,
    films: { path: './films', convertText: true },
    far: { path: 'postgres://app@db3.example.net:5432/far', transactionReads: 'session' },
  },
}

const databases = earlier.NAMES['databases'] as SettingName

export const NAMES: Readonly<Record<string, SettingName>> = {
  ...earlier.NAMES,
  databases: {
    ...databases,
    texts: [
      ...(databases.texts ?? []),
      'films=./films,convertText=true',
      'far=postgres://app@db3.example.net:5432/far,transactionReads=session',
    ],
  },
  queryTransport: { flag: '--query-transport', variable: 'REEDBASE_QUERY_TRANSPORT' },
  'postgres.sharePort': { flag: '--postgres-share-port', variable: 'REEDBASE_POSTGRES_SHARE_PORT' },
  'postgres.socketDir': { flag: '--postgres-socket-dir', variable: 'REEDBASE_POSTGRES_SOCKET_DIR' },
}
