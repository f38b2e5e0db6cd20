/** The forms that option values take: how each is read, and what an error or a help text says. */
import { resolve } from 'node:path'
import { labelForm } from '../name-forms.ts'
import type { OptionRange } from './core/ranges.ts'
import {
  readHost,
  readHttpListen,
  readListen,
  readNumber,
  readPercent,
  readSize,
  readSwitch,
  writeSize,
} from './values.ts'
import { readDuration, writeDuration } from './core/quantity.ts'

export interface Form<T> {
  /** Stands for the value in `--flag <placeholder>`; null for a switch, which takes none. */
  readonly placeholder: string | null
  /** Completes "it takes …". */
  readonly allowed: string
  /** Returns null for a value of another form or out of range. Paths start from `folder`. */
  readonly read: (value: unknown, folder: string) => T | null
  /** Explains a refused value better than `allowed` does; null where it cannot. */
  readonly problemOf?: (value: unknown) => string | null
  readonly choices?: readonly string[]
}

const units = {
  ms: {
    placeholder: 'duration',
    what: 'a duration with its unit (ms, s, m, h)',
    read: readDuration,
    write: writeDuration,
  },
  bytes: {
    placeholder: 'size',
    what: 'a size with its unit (KB, MB, GB, TB)',
    read: readSize,
    write: writeSize,
  },
  percent: { placeholder: 'percent', what: 'a percentage', read: readPercent, write: String },
  count: { placeholder: 'n', what: 'a whole number', read: readNumber, write: String },
  ratio: { placeholder: 'n', what: 'a number', read: readNumber, write: String },
  'per-second': { placeholder: 'n', what: 'a number', read: readNumber, write: String },
} as const satisfies Readonly<Record<OptionRange['unit'], object>>

export function inRange({
  unit,
  min,
  max,
}: Pick<OptionRange, 'unit' | 'min' | 'max'>): Form<number> {
  const { placeholder, what, read, write } = units[unit]
  return {
    placeholder,
    allowed: `${what} from ${write(min)} to ${write(max)}`,
    read: (value) => {
      const number = read(value)
      if (number === null || number < min || number > max) return null
      return unit === 'count' && !Number.isInteger(number) ? null : number
    },
  }
}

/** Says what is wrong with a value that `read` refuses: completes "--flag …". */
export function problemWith({ allowed, problemOf }: Form<unknown>, value: unknown): string {
  return problemOf?.(value) ?? `is ${JSON.stringify(value)}; it takes ${allowed}`
}

type Values<Forms> = {
  readonly [Key in keyof Forms]?: Forms[Key] extends Form<infer Value> ? Value : never
}

/** Reads the settings that are given; a problem names its key. */
export function readSettings<Forms extends Readonly<Record<string, Form<unknown>>>>(
  forms: Forms,
  given: Readonly<Record<string, unknown>>,
  folder = '.',
): { readonly values: Values<Forms>; readonly problems: readonly string[] } {
  const values: Record<string, unknown> = {}
  const problems: string[] = []
  for (const [key, form] of Object.entries(forms)) {
    if (given[key] === undefined || given[key] === null) continue
    const value = form.read(given[key], folder)
    if (value === null) problems.push(`${key} ${problemWith(form, given[key])}`)
    else values[key] = value
  }
  return { values: values as Values<Forms>, problems }
}

/** Writes a number as the configuration file has it. */
export function writeNumber(value: number, unit: OptionRange['unit']): string {
  return units[unit].write(value)
}

export function choice<const Word extends string>(choices: readonly Word[]): Form<Word> {
  return {
    placeholder: 'word',
    allowed: choices.join(', ').replace(/, ([^,]*)$/, ' or $1'),
    read: (value) => choices.find((word) => word === value) ?? null,
    choices,
  }
}

export function text(placeholder: string, pattern: RegExp, allowed: string): Form<string> {
  return {
    placeholder,
    allowed,
    read: (value) => (typeof value === 'string' && pattern.test(value) ? value : null),
  }
}

export const label = text(
  'name',
  labelForm,
  'up to 63 letters, digits, dots, hyphens and underscores, a letter or digit first',
)
/** Reads an absolute path. */
export const path: Form<string> = {
  placeholder: 'path',
  allowed: 'a path',
  read: (value, folder) =>
    typeof value === 'string' && /^[^\0]+$/.test(value) ? resolve(folder, value) : null,
}
export const url: Form<string> = {
  placeholder: 'url',
  allowed: 'a URL that begins with http:// or https://',
  read: (value) =>
    typeof value === 'string' && /^https?:\/\/[^\s]{1,2000}$/.test(value) && URL.canParse(value)
      ? value
      : null,
  // The path of a webhook is its secret.
  problemOf: (value) =>
    typeof value === 'string'
      ? `is ${JSON.stringify(value.replace(/(?<=[^/:])[/?].+/s, '/…'))}; it takes ${url.allowed}`
      : null,
}
export const onOff: Form<boolean> = {
  placeholder: null,
  allowed: 'true or false',
  read: readSwitch,
}
export const listen = {
  placeholder: 'host:port',
  allowed: 'an IP address of this host and a port, such as 127.0.0.1:7400 or [::1]:7400',
  read: readListen,
}
export const httpListen = {
  placeholder: 'host:port',
  allowed: 'auto, off, or an IP address of this host and a port, such as 127.0.0.1:7480',
  read: readHttpListen,
}
export const host = {
  placeholder: 'host[:port]',
  allowed: 'a host or host:port, such as db1.example.net:7400',
  read: readHost,
}
