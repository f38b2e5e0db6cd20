/** A flag for each table setting of the configuration file: `--date-format` for `dateFormat`. */
import type { Command } from 'commander'
import { parseDocument } from 'yaml'
import { MeshError } from '../../base/errors.ts'
import type { TableSettings } from '../../engines/file-tables.ts'
import { readTableSetting, TABLE_SETTINGS_HELP } from '../../engines/files/table-options.ts'

/** `--strict` is a flag of the command itself, without a value. */
const SETTINGS = TABLE_SETTINGS_HELP.filter(({ key }) => key !== 'strict').map((setting) => ({
  ...setting,
  flag: `--${setting.key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`,
}))

export function addSettingOptions(command: Command): void {
  for (const { flag, allowed } of SETTINGS)
    command.option(`${flag} <value>`, `table setting: ${allowed}`)
}

/** @throws MeshError ERR_OPTION_INVALID */
export function settingsOfFlags(flags: object): TableSettings {
  let settings: TableSettings = {}
  for (const { key, flag, allowed } of SETTINGS) {
    const text = (flags as Readonly<Record<string, unknown>>)[key]
    if (typeof text !== 'string') continue
    const setting = readings(text)
      .map((value) => readTableSetting(key, value))
      .find((read) => read !== null && key in read)
    if (setting === undefined)
      throw new MeshError('ERR_OPTION_INVALID', `${flag} is ${JSON.stringify(text)}`, {
        nextStep: `Give ${allowed}.`,
      })
    settings = { ...settings, ...setting }
  }
  return settings
}

/** A value is the text itself, or YAML as in the configuration file, or a list with commas. */
function readings(text: string): unknown[] {
  const document = parseDocument(text)
  const parsed: unknown[] = document.errors.length === 0 ? [document.toJS()] : []
  return [text === String.raw`\t` ? '\t' : text, ...parsed, text.split(',')]
}
