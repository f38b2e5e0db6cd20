/**
 * Options that a release has removed. Saved options are stored data, so a node still starts with
 * them: every source of options passes through one of the functions beside this file, and the node
 * then rewrites its own files. To remove an option, delete its declaration and add a row here.
 */

export interface RetiredOption {
  /** The key in the configuration file. `databases.*.KEY` is a setting of any database. */
  readonly key: string
  /** Set if only these values are gone, such as some strategies. */
  readonly values?: readonly string[]
  /** The flag as commander declares it, such as `--hedge-after <duration>`, if it is gone. */
  readonly flag?: string
  /** The environment variable, if there is one. */
  readonly env?: string
  /** Says what happens instead, for the log. */
  readonly reason: string
}

export const RETIRED_OPTIONS: readonly RetiredOption[] = [
  {
    key: 'routing.choice.slowSharePerSecond',
    reason: 'the estimate decides for each read whether it leaves a slow copy',
  },
]

/** A restart passes on the flags that an earlier release has saved, so these must still parse. */
export const RETIRED_FLAGS = RETIRED_OPTIONS.flatMap(({ key, flag: declaration }) =>
  declaration === undefined ? [] : { key, declaration, flag: declaration.replace(/ .*/, '') },
)

/** Options without their retired parts, and the rows that name those parts. */
export interface Cleaned<Options> {
  readonly kept: Options
  readonly removed: readonly RetiredOption[]
}

export function covers({ values }: RetiredOption, value: unknown): boolean {
  return value !== undefined && (values?.includes(String(value)) ?? true)
}

/** Returns `KEY` for the row `databases.*.KEY`, and null for other rows. */
export function databaseSettingOf({ key }: RetiredOption): string | null {
  return /^databases\.\*\.(\w+)$/.exec(key)?.[1] ?? null
}

/** Whether a part such as `strategy=random` of `--db NAME=PATH,…` is the retired setting. */
export function isRetiredPart(option: RetiredOption, part: string): boolean {
  const [key, value = ''] = part.split(/=(.*)/s)
  return key === databaseSettingOf(option) && covers(option, value)
}

export function describeRetired({ key, values, reason }: RetiredOption): string {
  return `the option ${key}${values ? ` with the value ${values.join(' or ')}` : ''} is gone: ${reason}`
}
