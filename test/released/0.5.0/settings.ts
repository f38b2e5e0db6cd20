/** Every setting of 0.5.0, with a value other than its default: those of 0.4.0, and more. */
import type { NodeSettings } from 'reedbase-mesh'
import * as earlier from '../0.4.0/settings.ts'
import type { SettingName } from '../recordings.ts'

export const SETTINGS: NodeSettings = {
  ...earlier.SETTINGS,
  role: 'application',
  databases: {
    ...earlier.SETTINGS.databases,
    bank: { path: './bank.duckdb', role: 'primary', archive: 's3://backups/bank', archiveKeep: '48h', keep: '24h' },
  },
}

const databases = earlier.NAMES['databases'] as SettingName

export const NAMES: Readonly<Record<string, SettingName>> = {
  ...earlier.NAMES,
  databases: {
    ...databases,
    texts: [...(databases.texts ?? []), 'bank=./bank.duckdb,role=primary,archive=s3://backups/bank,archiveKeep=48h,keep=24h'],
  },
  role: { flag: '--role', variable: 'REEDBASE_ROLE' },
}
