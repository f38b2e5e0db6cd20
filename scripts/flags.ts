/**
 * Flags of the project's own scripts: --help prints the usage, and a flag that is not known one
 * line and exit code 2.
 */
import { parseArgs, type ParseArgsConfig } from 'node:util'

type WithHelp<Config extends ParseArgsConfig> = Omit<Config, 'options'> & {
  readonly options: Config['options'] & { readonly help: { readonly type: 'boolean' } }
}

/** `config` is that of `util.parseArgs`; its `options` get a `help`. */
export function readFlags<const Config extends ParseArgsConfig>(
  usage: string,
  config: Config,
): ReturnType<typeof parseArgs<WithHelp<Config>>> {
  try {
    const parsed = parseArgs<WithHelp<Config>>({
      ...config,
      options: { ...config.options, help: { type: 'boolean' } },
    })
    if ((parsed.values as { help?: boolean }).help !== true) return parsed
    process.stdout.write(`${usage}\n`)
    process.exit(0)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code?.startsWith('ERR_PARSE_ARGS') !== true) throw error
    process.stderr.write(`error: ${message}\n${usage}\n`)
    process.exit(2)
  }
}

/** Ends the script because it cannot do what it was asked. */
export function refuse(message: string): never {
  process.stderr.write(`error: ${message}\n`)
  process.exit(2)
}

/** Returns the value of a flag that takes a number above 0. */
export function positive(flag: string, text: string): number {
  const value = Number(text)
  if (!(value > 0 && value < Infinity)) refuse(`--${flag} takes a number above 0, not "${text}"`)
  return value
}

/** Returns the names in the value of a flag that takes a list, in the order of `known`. */
export function choose<Name extends string>(
  flag: string,
  text: string,
  known: readonly Name[],
): Name[] {
  const names = text.split(',')
  for (const name of names)
    if (!known.includes(name as Name)) refuse(`--${flag} takes ${known.join()}, not "${name}"`)
  return known.filter((name) => names.includes(name))
}
