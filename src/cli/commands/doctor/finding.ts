export type Level = 'ok' | 'warn' | 'fail'

export interface Finding {
  /** The topic in a word or two, such as `data folder`. */
  readonly area: string
  readonly level: Level
  readonly text: string
  /** The next step, if possible a command. Null if nothing is wrong or the text names the step. */
  readonly remedy: string | null
  /** The installed packages that differ from the bundled ones, in the finding about them. */
  readonly packages?: readonly string[]
}

export function ok(area: string, text: string): Finding {
  return { area, level: 'ok', text, remedy: null }
}

export function warn(area: string, text: string, remedy: string): Finding {
  return { area, level: 'warn', text, remedy }
}

export function fail(area: string, text: string, remedy: string): Finding {
  return { area, level: 'fail', text, remedy }
}
