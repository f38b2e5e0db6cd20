/**
 * Carries the changes that commands save in the configuration file over to the next start, although
 * flags and variables win over that file. A restart leaves out the flags that a command has
 * replaced. A new `rdb start` obeys its flags, and adds the saved changes that they do not name.
 */
import type { OptionSources } from '../config/sources.ts'
import { addRegistered, removeRegistered } from '../config/registered-file.ts'
import {
  databaseTexts,
  optionNaming,
  withoutDatabase,
  withoutOption,
  withoutSettings,
} from '../config/start-flags.ts'

export interface NextStartDeps {
  readonly dataDir: string
  /** The flags and variables of the running node. */
  readonly sources: OptionSources
  /** The flag or variable that wins over the configuration file, by option key. */
  readonly overriddenBy: ReadonlyMap<string, string>
  /** Saves the flags and variables for commands that start the node again. */
  readonly save: (sources: OptionSources) => Promise<void>
}

/** Each change resolves to notes for the operator, or throws MeshError ERR_DATA_DIR_UNUSABLE. */
export class NextStart {
  readonly #deps: NextStartDeps
  #sources: OptionSources
  /** Tail of the queue of changes. Each change starts from the result of the previous one. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(deps: NextStartDeps) {
    this.#deps = deps
    this.#sources = deps.sources
  }

  /** The flags and variables for a restart. The same object as at the start until they change. */
  get sources(): OptionSources {
    return this.#sources
  }

  async register(name: string): Promise<readonly string[]> {
    return await this.#enqueue(async () => {
      await addRegistered(this.#deps.dataDir, { databases: [name] })
      // The flag still names a database that was unregistered without saving.
      return await this.#dropDatabase(name)
    })
  }

  async unregister(name: string): Promise<readonly string[]> {
    return await this.#enqueue(async () => {
      await removeRegistered(this.#deps.dataDir, name)
      return await this.#dropDatabase(name)
    })
  }

  /** Keeps changed settings of a database, such as `cpuThreshold`. */
  async changeDatabase(name: string, keys: readonly string[]): Promise<readonly string[]> {
    const { dataDir } = this.#deps
    return await this.#enqueue(async () => {
      const option = optionNaming(this.#sources, name)
      const before = databaseTexts(this.#sources, option ?? 'databases')
      if (before === null || keys.length === 0) return []
      if (option === null) {
        await addRegistered(dataDir, { databases: [name] })
        return []
      }
      await addRegistered(dataDir, { settings: keys.map((key) => `${name}.${key}`) })
      const next = withoutSettings(this.#sources, name, keys)
      if (String(databaseTexts(next, option)) === String(before)) return []
      return await this.#replace(next, option, `${keys.join(' or ')} of ${name}`)
    })
  }

  /** Keeps a changed option of the node, such as `pingInterval`. */
  async changeOption(key: string): Promise<readonly string[]> {
    return await this.#enqueue(async () =>
      this.#deps.overriddenBy.has(key)
        ? await this.#replace(withoutOption(this.#sources, key), key, key)
        : [],
    )
  }

  async #dropDatabase(name: string): Promise<readonly string[]> {
    const option = optionNaming(this.#sources, name)
    if (option === null) return []
    return await this.#replace(withoutDatabase(this.#sources, name), option, name)
  }

  async #replace(next: OptionSources, key: string, what: string): Promise<readonly string[]> {
    const { save, overriddenBy } = this.#deps
    await save(next)
    this.#sources = next
    const source = overriddenBy.get(key) ?? key
    return [
      `The node was started with ${source}, which sets ${what}. rdb restart keeps this change; a new start with the same ${source}, also by systemd, undoes it.`,
    ]
  }

  async #enqueue<T>(change: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(change)
    this.#last = turn.catch(() => undefined)
    return await turn
  }
}
