/** Every setting of 0.3.0, with a value other than its default: those of 0.2.0-second, and more. */
import type { NodeSettings } from 'reedbase-mesh'
import * as earlier from '../0.2.0-second/settings.ts'
import type { SettingName } from '../recordings.ts'

export const SETTINGS: NodeSettings = {
  ...earlier.SETTINGS,
  peers: { ...earlier.SETTINGS.peers, copies: 'none' },
  price: { gb: 0.02, gbTo: { 'us-east': 0.09 }, second: 0.001 },
  within: '50ms',
  forecast: 'on',
  http: { ...earlier.SETTINGS.http, requireToken: true },
  databases: {
    ...earlier.SETTINGS.databases,
    shop: {
      path: './shop.duckdb',
      role: 'primary',
      failover: 'auto',
      sync: 1,
      withoutFollower: 'block',
      consistency: 'strong',
      within: '5ms',
      cheapest: true,
    },
    sheets: { path: './sheets', strict: true },
    shared: { path: 'postgres://app@db2.example.net:5432/shared', writers: 'all' },
  },
}

/** Settings that are also flags of `rdb start` and environment variables; the others are in the configuration file only. */
export const NAMES: Readonly<Record<string, SettingName>> = {
  ...earlier.NAMES,
  'peers.copies': { flag: '--peers-copies', variable: 'REEDBASE_PEERS_COPIES' },
  'price.gb': { flag: '--price-gb', variable: 'REEDBASE_PRICE_GB' },
  'price.gbTo': { flag: '--price-gb-to', variable: 'REEDBASE_PRICE_GB_TO', texts: ['us-east=0.09'] },
  'price.second': { flag: '--price-second', variable: 'REEDBASE_PRICE_SECOND' },
  within: { flag: '--within', variable: 'REEDBASE_WITHIN' },
  forecast: { flag: '--forecast', variable: 'REEDBASE_FORECAST' },
  'http.requireToken': { flag: '--http-require-token', variable: 'REEDBASE_HTTP_REQUIRE_TOKEN' },
  databases: {
    flag: '--db',
    variable: 'REEDBASE_DATABASES',
    texts: [
      ...(earlier.NAMES['databases']?.texts ?? []),
      'shop=./shop.duckdb,role=primary,failover=auto,sync=1,withoutFollower=block,consistency=strong,within=5ms,cheapest=true',
      'sheets=./sheets,strict=true',
      'shared=postgres://app@db2.example.net:5432/shared,writers=all',
    ],
  },
}
