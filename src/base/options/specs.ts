/**
 * How a feature declares its options: one entry for each key of the configuration file. Flags,
 * environment variables, help texts, docs/OPTIONS.md and the type of the parsed options all derive
 * from these entries.
 */
import type { OptionRange } from './core/ranges.ts'
import { type Form, inRange, writeNumber } from './forms.ts'

export interface OptionSpec {
  /**
   * The field that holds the parsed value, where it differs from the key. Its name ends in the
   * unit; one dot nests it, as in `http.bodyBytesMax`.
   */
  readonly field?: string
  readonly form: Form<unknown>
  /** The default in the user's notation; null: none, or computed as `help` says. */
  readonly default: string | boolean | null
  /** The flag, where it is not the key in kebab case. */
  readonly flag?: string
  /** Makes the option a list with at most this many items. */
  readonly listMax?: number
  /** Turns a list item of a flag or a variable into the value that `form` reads. */
  readonly fromText?: (text: string) => unknown
  /** Turns a mapping in the configuration file into the list of values that `form` reads. */
  readonly fromMapping?: (value: unknown, context: MappingContext) => unknown
  /** Says first what the option is, then when to set it. */
  readonly help: string
}

export interface MappingContext {
  /** Describes the location of a key for an error, such as its file and line. */
  readonly at: (keyPath: readonly string[]) => string
  /** Collects one sentence for each unknown key, so that one error reports them all. */
  readonly unknown: string[]
}

/** Options by their key in the configuration file; a dot stands for nesting. */
export type OptionSpecs = Readonly<Record<string, OptionSpec>>

/** The checked value of every option, by its key; null where one without a default is not set. */
export type ValuesByKey = Readonly<Record<string, unknown>>

/** The parsed options of a declaration, by field. */
export type Fields<Specs extends OptionSpecs> = Nested<{
  [
    Key in keyof Specs as Specs[Key] extends { field: infer Field extends string } ? Field : Key
  ]: ValueOf<Specs[Key]>
}>

type ValueOf<Spec> = Spec extends { readonly form: Form<infer Value> }
  ? Spec extends { readonly listMax: number }
    ? readonly Value[]
    : Spec extends { readonly default: null }
      ? Value | null
      : Value
  : never

/** Turns `{ 'a.b': T }` into `{ a: { b: T } }`. */
type Nested<Flat> = {
  readonly [Name in Outer<keyof Flat>]: Name extends keyof Flat
    ? Flat[Name]
    : {
        readonly [
          Path in keyof Flat as Path extends `${Name}.${infer Inner}` ? Inner : never
        ]: Flat[Path]
      }
}
type Outer<Path> = Path extends `${infer Name}.${string}` ? Name : Path & string

/** Puts the checked values of the declared options into their fields. */
export function fieldsOf<Specs extends OptionSpecs>(
  specs: Specs,
  values: ValuesByKey,
): Fields<Specs> {
  const fields: Record<string, unknown> = {}
  for (const [key, { field = key }] of Object.entries(specs)) {
    if (!(key in values)) throw new Error(`the option ${key} is missing from the option table`)
    const [outer = field, inner] = field.split('.')
    fields[outer] =
      inner === undefined ? values[key] : Object.assign({}, fields[outer], { [inner]: values[key] })
  }
  return fields as Fields<Specs>
}

/** Declares an option with the range, default and description of a machine in `core/`. */
export function ofMachine(range: OptionRange): {
  readonly form: Form<number>
  readonly default: string
  readonly help: string
} {
  return {
    form: inRange(range),
    default: writeNumber(range.default, range.unit),
    help: range.description,
  }
}
