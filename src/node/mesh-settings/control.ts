/** Control methods of `rdb settings:…`. */
import { flag, invalid, nullable, text } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import type { SettingsService } from './settings-service.ts'

/** Longest key of a setting: `databases.` and a name. */
const keyCharactersMax = 128

export interface Deps {
  readonly meshSettings: { readonly service: SettingsService }
}

const valueText = text('the value of a setting')
const account = text('the account that changes a setting')

export const settingsMethods = {
  /** With `mesh`, the node first asks every member for its settings. */
  'settings-list': method({ mesh: flag }, ({ meshSettings }: Deps, request) =>
    meshSettings.service.list(request),
  ),
  /** Changes or removes a setting everywhere. The service checks the key and the value. */
  'settings-change': method(
    {
      value: (value) => (value === null ? null : valueText(value)),
      ifVersion: nullable(settingVersion),
      by: (value = '') => account(value),
      key: settingKey,
    },
    ({ meshSettings }: Deps, change) => meshSettings.service.change(change),
  ),
  /** Lists the changes of one setting, or of all with null. */
  'settings-history': method({ key: nullable(settingKey) }, ({ meshSettings }: Deps, { key }) =>
    meshSettings.service.history(key),
  ),
  /** Drops settings that the node has cached although its mesh does not have them. */
  'settings-forget': method({}, ({ meshSettings }: Deps) => meshSettings.service.forget()),
}

function settingKey(value: unknown): string {
  if (typeof value === 'string' && value !== '' && value.length <= keyCharactersMax) return value
  throw invalid(`the key of a setting must be a text of up to ${keyCharactersMax} characters`)
}

function settingVersion(value: unknown): number {
  if (typeof value === 'number' && Number.isSafeInteger(value)) return value
  throw invalid('the version of a setting must be a whole number')
}
