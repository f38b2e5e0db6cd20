/** Every setting of 0.8.0, with a value other than its default: those of 0.7.0, and one more. */
import type { NodeSettings } from 'reedbase-mesh'
import * as earlier from '../0.7.0/settings.ts'
import type { SettingName } from '../recordings.ts'

export const SETTINGS: NodeSettings = { ...earlier.SETTINGS, normalPriority: true }

export const NAMES: Readonly<Record<string, SettingName>> = {
  ...earlier.NAMES,
  normalPriority: { flag: '--normal-priority', variable: 'REEDBASE_NORMAL_PRIORITY' },
}
