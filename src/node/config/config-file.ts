/**
 * Changes the configuration file while a node runs. Comments and order are kept, and the file is
 * replaced atomically. A change is written before it is applied, so that the next start has the
 * same settings. When applying it fails, the file is restored.
 */
import { constants } from 'node:fs'
import { access, mkdir, readFile, realpath, stat, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Document, YAMLMap } from 'yaml'
import { toError, MeshError } from '../../base/errors.ts'
import { ignoreMissing, isMissing, writeFileAtomically } from '../../base/files/atomic-write.ts'
import { yaml } from '../../base/files/yaml.ts'
import { decodeSettings } from '../../base/files/settings-text.ts'
import { parseConfig } from './config-syntax.ts'
import { removeFromDocument } from './retired/in-file.ts'
import type { RetiredOption } from './retired/options.ts'

export type ConfigValue = string | number | boolean

export interface ConfigFileDeps {
  /** Absolute path; the file need not exist. */
  readonly path: string
  /** Throws a MeshError when a node could not start with this content. */
  readonly check: (text: string) => void
  /** Called after a change was written and applied. */
  readonly handleChanged?: (before: string, after: string) => void
}

/** The parsed file, for one change. */
export class ConfigTree {
  readonly #document: Document
  readonly #path: string

  constructor(document: Document, path: string) {
    this.#document = document
    this.#path = path
  }

  has(keyPath: readonly string[]): boolean {
    return this.#document.hasIn(keyPath)
  }

  /**
   * Sets a key; null removes it. Creates missing mappings on the way. A database that is only a
   * path becomes a mapping with that path.
   * @throws MeshError ERR_CONFIG_FILE when something else is in the way
   */
  set(
    keyPath: readonly string[],
    value: ConfigValue | Readonly<Record<string, ConfigValue>> | null,
  ): void {
    const [key, parents] = [keyPath.at(-1) ?? '', keyPath.slice(0, -1)]
    if (value === null && !this.has(keyPath)) return
    const mapping = this.#mappingAt(parents)
    if (value === null) mapping.delete(key)
    else {
      const before: unknown = mapping.get(key, true)
      // Changing the value in place keeps the comment after it.
      if (yaml().isScalar(before) && typeof value !== 'object') before.value = value
      else mapping.set(this.#keyOf(mapping, key), this.#document.createNode(value))
    }
  }

  removeRetired(retired: readonly RetiredOption[]): void {
    removeFromDocument(this.#document, retired)
  }

  #keyOf(mapping: YAMLMap, key: string): unknown {
    return (
      mapping.items.find((pair) => yaml().isScalar(pair.key) && pair.key.value === key)?.key ??
      this.#document.createNode(key)
    )
  }

  #mappingAt(keyPath: readonly string[]): YAMLMap {
    const { isAlias, isMap, isScalar, Pair, YAMLMap } = yaml()
    if (keyPath.length === 0) {
      if (this.#document.contents === null)
        this.#document.contents = new YAMLMap(this.#document.schema) as never
      if (isMap(this.#document.contents)) return this.#document.contents
      throw this.#refusal([])
    }
    const parent = this.#mappingAt(keyPath.slice(0, -1))
    const key = keyPath.at(-1) ?? ''
    const found: unknown = parent.get(key, true)
    if (isMap(found)) return found
    if (isAlias(found) || (found !== undefined && !isScalar(found))) throw this.#refusal(keyPath)
    const made = new YAMLMap(this.#document.schema)
    // `databases:` without a value is empty. A text below it is the path of a database.
    if (isScalar(found) && found.value !== null) {
      if (keyPath[0] !== 'databases' || keyPath.length !== 2) throw this.#refusal(keyPath)
      made.items.push(new Pair(this.#document.createNode('path'), found))
    }
    parent.set(this.#keyOf(parent, key), made)
    return made
  }

  #refusal(keyPath: readonly string[]): MeshError {
    return new MeshError(
      'ERR_CONFIG_FILE',
      `${this.#path}: ${keyPath.length === 0 ? 'the file' : keyPath.join('.')} is no mapping that a command could change, but an alias or a value`,
      {
        nextStep: 'Change the file by hand, and restart the node.',
        details: { path: this.#path },
      },
    )
  }
}

interface Content {
  /** The file itself, with symbolic links resolved. */
  readonly path: string
  /** The content; null if the file does not exist. */
  readonly text: string | null
  readonly permissions: number
  readonly owner: { readonly uid: number; readonly gid: number } | null
}

/** Permissions of a new file, which may name servers and users. */
const newPermissions = 0o600

export class ConfigFile {
  readonly #deps: ConfigFileDeps
  /** Tail of the queue of changes. Each change starts from the result of the previous one. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(deps: ConfigFileDeps) {
    this.#deps = deps
  }

  get path(): string {
    return this.#deps.path
  }

  /**
   * Edits, checks and writes the file, then calls `apply`.
   * @throws MeshError ERR_CONFIG_FILE, and whatever `edit`, the check and `apply` throw; the file
   * is then unchanged
   */
  async change<T>(edit: (tree: ConfigTree) => void, apply: () => Promise<T> | T): Promise<T> {
    const turn = this.#last.then(() => this.#change(edit, apply))
    this.#last = turn.catch(() => undefined)
    return await turn
  }

  async #change<T>(edit: (tree: ConfigTree) => void, apply: () => Promise<T> | T): Promise<T> {
    const before = await this.#read()
    const text = this.#edited(before.text ?? '', edit)
    if (text === before.text || (before.text === null && text === '')) return await apply()
    this.#deps.check(text)
    await this.#checkWritable(before)
    await this.#write(before, text)
    try {
      const result = await apply()
      this.#deps.handleChanged?.(before.text ?? '', text)
      return result
    } catch (error) {
      if (before.text === null) await unlink(before.path).catch(ignoreMissing)
      else await this.#write(before, before.text)
      throw error
    }
  }

  #edited(text: string, edit: (tree: ConfigTree) => void): string {
    const { document } = parseConfig(text, this.path, this.path)
    const unchanged = document.toString({ lineWidth: 0 })
    edit(new ConfigTree(document, this.path))
    const edited = document.toString({ lineWidth: 0 })
    // Without a change, the file keeps its layout.
    return edited === unchanged ? text : edited
  }

  async #read(): Promise<Content> {
    try {
      const path = await realpath(this.path)
      const { mode, uid, gid } = await stat(path)
      const isOthers = uid !== process.getuid?.()
      return {
        path,
        text: decodeSettings(await readFile(path), this.path, 'ERR_CONFIG_FILE'),
        permissions: mode & 0o777,
        owner: isOthers ? { uid, gid } : null,
      }
    } catch (error) {
      if (isMissing(error))
        return { path: this.path, text: null, permissions: newPermissions, owner: null }
      throw error instanceof MeshError ? error : this.#unusable('read', error)
    }
  }

  /** Checks the file's permissions, because replacing it only needs those of the folder. */
  async #checkWritable({ path, text, permissions }: Content): Promise<void> {
    if (text === null) return
    if ((permissions & 0o222) === 0)
      throw this.#unusable(
        'changed',
        new Error(`it is read-only (mode 0${permissions.toString(8)})`),
      )
    await access(path, constants.W_OK).catch((error: unknown) => {
      throw this.#unusable('changed', error)
    })
  }

  async #write({ path, permissions, owner }: Content, text: string): Promise<void> {
    try {
      // The data folder does not exist before the first start.
      await mkdir(dirname(path), { recursive: true, mode: 0o700 })
      await writeFileAtomically(path, text, {
        mode: 'replace',
        permissions,
        ...(owner === null ? {} : { owner }),
      })
    } catch (error) {
      throw this.#unusable('changed', error)
    }
  }

  #unusable(what: 'read' | 'changed', error: unknown): MeshError {
    return new MeshError(
      'ERR_CONFIG_FILE',
      `the configuration file ${this.path} cannot be ${what}: ${messageOf(error)}`,
      {
        nextStep: `Check the file, its folder and their permissions; nothing was changed${what === 'changed' ? ', on a running node neither (--no-save changes that alone)' : ''}.`,
        details: { path: this.path },
        cause: error,
      },
    )
  }
}

/** Returns the system's own message, without the path that a MeshError adds. */
function messageOf(error: unknown): string {
  const { cause, message } = toError(error)
  return error instanceof MeshError && cause instanceof Error ? cause.message : message
}
