/** Applies changed hosts of URLs with `servers=all`. Other changes of databases need a restart. */
import { isDeepStrictEqual } from 'node:util'
import type { Log } from '../../base/log.ts'
import type { PreparedReload } from '../../base/options/reload.ts'
import type { Discovery } from '../../databases/discovery/open-discovery.ts'
import type { Engines } from '../../databases/local/open-engines.ts'
import {
  ALL_DATABASES,
  entriesOf,
  type DatabaseOptions,
  type DatabasesOptions,
} from '../../databases/options.ts'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'
import { ServerList } from '../../engines/postgres/server-list.ts'
import { parseConnectionUri, withDatabase } from '../../engines/postgres/target/connection-uri.ts'
import type { Reloading } from '../control/reloading.ts'
import type { DatabaseRegistry } from './database-registry.ts'

const KEY = 'databases'

export interface ReloadServersDeps {
  readonly options: DatabasesOptions
  readonly engines: Pick<Engines, 'engines' | 'watches'>
  readonly registry: Pick<DatabaseRegistry, 'get' | 'discovered' | 'changeServers'>
  readonly discovery: Pick<Discovery, 'change'>
  readonly reloading: Pick<Reloading, 'add' | 'inUse'>
  readonly log: Log
}

export function reloadServers(deps: ReloadServersDeps): void {
  const { registry, discovery, reloading, log } = deps
  const { engines, watches } = deps.engines
  let urlOfAll = deps.options.allDatabases?.path

  const hasOtherHosts = ({ name, path }: DatabaseOptions): boolean => {
    const used = (name === ALL_DATABASES ? urlOfAll : registry.get(name)?.path) ?? path
    return used !== path && isDeepStrictEqual(withoutHosts(used), withoutHosts(path))
  }
  const check = async ({ name, path: url }: DatabaseOptions): Promise<void> => {
    // The library is large, so load it only when a database needs it.
    const { checkList } = await import('../../engines/postgres/list/check-list.ts')
    const [served = ''] = name === ALL_DATABASES ? registry.discovered : [name]
    const list = engines.get(served)
    await checkList(
      { database: name, url, watches, log },
      list instanceof ServerList ? list.engines : new Map(),
    )
  }
  const change = async ({ name, path: url }: DatabaseOptions): Promise<void> => {
    if (name !== ALL_DATABASES) return await registry.changeServers(name, url)
    urlOfAll = url
    await discovery.change(url)
    await Promise.all(
      [...registry.discovered].map((one) => registry.changeServers(one, withDatabase(url, one))),
    )
  }

  reloading.add([KEY], async (options, values): Promise<PreparedReload> => {
    const changed = entriesOf(options)
      .filter(({ name }) => !registry.discovered.has(name))
      .filter(hasOtherHosts)
    await Promise.all(changed.map(check))
    const isAll = isDeepStrictEqual(fixedPartsOf(reloading.inUse(KEY)), fixedPartsOf(values[KEY]))
    return {
      changed: changed.length > 0 ? [KEY] : [],
      needsRestart: isAll ? [] : [KEY],
      apply: () => undefined,
      finish: async () => {
        await Promise.all(changed.map(change))
      },
    }
  })
}

/** Takes the value of the option `databases`, and returns what only a restart can change. */
function fixedPartsOf(value: unknown): unknown {
  const entries = (value ?? []) as readonly DatabaseOptions[]
  return entries.map((entry) => ({ ...entry, path: withoutHosts(entry.path) }))
}

function withoutHosts(path: string): unknown {
  const parameters = isUrl(path) ? parseConnectionUri(path) : {}
  return parameters['servers'] === 'all'
    ? { ...parameters, host: '', hostaddr: '', port: '' }
    : path
}
