/**
 * Reads option values from flags, environment variables and the configuration file. Each source
 * becomes one flat map that records the origin of every value.
 */
import { readFileSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import type { Document, LineCounter } from 'yaml'
import { yaml } from '../../base/files/yaml.ts'
import { MeshError } from '../../base/errors.ts'
import { ROUTING_OPTION_TABLE } from '../../queries/routing/options.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { isServiceVariable } from './service-variables.ts'
import { COMMAND_ENV, CONFIG_ENV, DEBUG_ENV, OPTION_TABLE, type Option } from './table.ts'
import { isMapping } from '../../base/json-fields.ts'
import { decodeSettings } from '../../base/files/settings-text.ts'
import { parseConfig } from './config-syntax.ts'
import { removeFromDocument } from './retired/in-file.ts'
import type { Cleaned } from './retired/options.ts'
import { inUtf8 } from './retired/wide-text.ts'

export interface SourcedValue {
  readonly value: unknown
  /** The origin, for messages: a flag, a variable, or a file and line with the key. */
  readonly source: string
  /** The folder that relative paths start from. */
  readonly folder: string
}

export type SourcedOptions = ReadonlyMap<string, SourcedValue>

/** Values by option key, as the command line gives them: texts, lists of texts, or true. */
export type FlagValues = Readonly<Record<string, unknown>>

export interface OptionSources {
  /** Values by option key; `config` names the configuration file. */
  readonly flags: FlagValues
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** The name of the node where no source gives one. Default: the host's. */
  readonly defaultName?: string
}

type Locate = (keyPath: readonly string[]) => string

const configBytesMax = 1 << 20
const keys: readonly string[] = [...OPTION_TABLE, ...ROUTING_OPTION_TABLE].map(({ key }) => key)
/** Keys whose value is a mapping of further keys, such as `routing` and `routing.gate`. */
const groupKeys = new Set(
  keys.flatMap((key) =>
    key
      .split('.')
      .slice(0, -1)
      .map((_, index, parts) => parts.slice(0, index + 1).join('.')),
  ),
)

/** @throws MeshError ERR_OPTION_UNKNOWN */
export function fromFlags(flags: FlagValues, cwd: string): SourcedOptions {
  const found = new Map<string, SourcedValue>()
  for (const [key, value] of Object.entries(flags)) {
    if (value === undefined || key === 'config') continue
    const option = OPTION_TABLE.find((candidate) => candidate.key === key)
    if (option === undefined)
      throw new MeshError('ERR_OPTION_UNKNOWN', `${key} is not an option${didYouMean(key, keys)}`)
    found.set(key, { value: valueOfTexts(option, value), source: option.flag, folder: cwd })
  }
  return found
}

/** @throws MeshError ERR_OPTION_UNKNOWN for an unknown variable that begins with REEDBASE_ */
export function fromEnvironment(
  env: Readonly<Record<string, string | undefined>>,
  cwd: string,
): SourcedOptions {
  const found = new Map<string, SourcedValue>()
  const names = [...OPTION_TABLE.map((option) => option.env), CONFIG_ENV, DEBUG_ENV]
  const unknown: string[] = []
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith('REEDBASE_') || text === undefined || COMMAND_ENV.includes(name)) continue
    const option = OPTION_TABLE.find((candidate) => candidate.env === name)
    if (option !== undefined) {
      const items = text.split(';').map((item) => item.trim())
      const value = option.listMax === undefined ? text : items.filter((item) => item !== '')
      found.set(option.key, { value: valueOfTexts(option, value), source: name, folder: cwd })
    } else if (!names.includes(name) && !isServiceVariable(name, text))
      unknown.push(`the environment variable ${name} is not an option${didYouMean(name, names)}`)
  }
  refuseUnknown(unknown)
  return found
}

function valueOfTexts({ listMax, fromText }: Option, value: unknown): unknown {
  if (listMax === undefined) return value
  const items = Array.isArray(value) ? (value as unknown[]) : [value]
  return fromText === undefined ? items : items.map((item) => fromText(String(item)))
}

/**
 * @param from.text read in place of the file's content
 * @param from.isStored whether this is the data folder's own file
 * @throws MeshError ERR_CONFIG_FILE, ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
 */
export function fromConfigFile(
  path: string,
  cwd: string,
  { text, isStored = false }: { readonly text?: string; readonly isStored?: boolean } = {},
): Cleaned<SourcedOptions> {
  const absolutePath = resolve(cwd, path)
  const inCwd = relative(cwd, absolutePath)
  const shown = inCwd.startsWith('..') ? absolutePath : inCwd
  const { document, lines } = parseConfig(
    text ?? readConfig(absolutePath, shown, isStored),
    absolutePath,
    shown,
  )
  const removed = removeFromDocument(document)
  if (document.contents === null) return { kept: new Map(), removed }
  if (!yaml().isMap(document.contents))
    throw new MeshError(
      'ERR_CONFIG_FILE',
      `${shown}: the file must be a mapping of option names to values`,
      { details: { path: absolutePath } },
    )
  // Omit line numbers for a text that is not in the file yet: the user cannot look them up.
  const at: Locate = (keyPath) =>
    text === undefined
      ? `${shown}:${lineOf(document, keyPath, lines)} ${keyPath.join('.')}`
      : `the new ${keyPath.join('.')} in ${shown}`
  const tree = document.toJS({ maxAliasCount: 16 }) as object
  return { kept: fromTree(tree, { at, folder: dirname(absolutePath) }), removed }
}

/**
 * Reads a nested object in the form of the configuration file, as programs pass it too.
 * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
 */
export function fromTree(
  tree: object,
  { at, folder }: { readonly at: Locate; readonly folder: string },
): SourcedOptions {
  const found = new Map<string, SourcedValue>()
  const unknown: string[] = []
  for (const [keyPath, value] of leaves(tree, [], at)) {
    const key = keyPath.join('.')
    if (!keys.includes(key)) {
      unknown.push(`${at(keyPath)} is not an option${didYouMean(key, [...keys, ...groupKeys])}`)
      continue
    }
    if (value === null || value === undefined)
      throw new MeshError('ERR_OPTION_INVALID', `${at(keyPath)} has no value`, {
        nextStep: 'Give it a value, or remove the key.',
      })
    const fromMapping = OPTION_TABLE.find((option) => option.key === key)?.fromMapping
    found.set(key, {
      value: fromMapping === undefined ? value : fromMapping(value, { at, unknown }),
      source: at(keyPath),
      folder,
    })
  }
  refuseUnknown(unknown)
  return found
}

/** Reports all unknown names at once, so that the user corrects them in one go. */
function refuseUnknown(sentences: readonly string[]): void {
  if (sentences.length > 0) throw new MeshError('ERR_OPTION_UNKNOWN', sentences.join('; '))
}

function* leaves(
  tree: object,
  parents: readonly string[],
  at: Locate,
): Generator<readonly [readonly string[], unknown]> {
  for (const [key, value] of Object.entries(tree) as Array<[string, unknown]>) {
    const keyPath = [...parents, key]
    if (!groupKeys.has(keyPath.join('.'))) yield [keyPath, value]
    else if (isMapping(value)) yield* leaves(value, keyPath, at)
    else
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${at(keyPath)} must be a mapping of options to values`,
      )
  }
}

function readConfig(absolutePath: string, shown: string, isStored: boolean): string {
  const refuse = (why: string, cause?: unknown): MeshError =>
    new MeshError('ERR_CONFIG_FILE', `the configuration file ${shown} ${why}`, {
      details: { path: absolutePath },
      cause,
    })
  let text: string
  try {
    const bytes = readFileSync(absolutePath)
    text = decodeSettings(isStored ? inUtf8(bytes) : bytes, absolutePath, 'ERR_CONFIG_FILE')
  } catch (error) {
    if (error instanceof MeshError) throw error
    const { code = String(error) } = error as NodeJS.ErrnoException
    const reasons: Readonly<Record<string, string>> = {
      ENOENT: 'does not exist',
      EISDIR: 'is a folder',
      EACCES: 'is not readable for this user',
    }
    throw refuse(reasons[code] ?? `cannot be read (${code})`, error)
  }
  if (text.length > configBytesMax) throw refuse('is larger than 1 MiB')
  return text
}

function lineOf(document: Document, keyPath: readonly string[], lines: LineCounter): number {
  const { isMap, isScalar } = yaml()
  let node: unknown = document.contents
  let line = 1
  for (const key of keyPath) {
    if (!isMap(node)) break
    const pair = node.items.find((item) => isScalar(item.key) && String(item.key.value) === key)
    if (pair === undefined) break
    if (isScalar(pair.key) && Array.isArray(pair.key.range))
      line = lines.linePos(pair.key.range[0]).line
    node = pair.value
  }
  return line
}
