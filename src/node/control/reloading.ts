/**
 * Applies a changed configuration to the running node in two phases. Every component first checks
 * its new options and files. Changes are applied only if all checks pass.
 */
import { isDeepStrictEqual } from 'node:util'
import type { MeshSetting, SettingState } from '../mesh-settings/core/settings.ts'
import type { ValuesByKey } from '../../base/options/specs.ts'
import type { Log } from '../../base/log.ts'
import type { ReloadReport } from './views.ts'
import {
  MESH_OPTION_KEYS,
  type OptionsInForce,
  withMeshSettings,
} from '../mesh-settings/apply-settings.ts'
import type { NodeConfiguration, NodeOptions, OwnOptions } from '../config/options.ts'
import type { PreparedReload } from '../../base/options/reload.ts'

/** Checks new options for one component. @throws MeshError, which rejects the whole reload */
export type PrepareReload = (
  options: NodeOptions,
  values: ValuesByKey,
) => Promise<PreparedReload> | PreparedReload

export interface ReloadingDeps {
  readonly own: OwnOptions
  /** The configuration file. Null when a program gave the options: only their files can change. */
  readonly configuration: NodeConfiguration | null
  /** Settings of the whole mesh at the start of the node. */
  readonly settings: readonly MeshSetting[]
  readonly log: Log
}

export class Reloading {
  readonly #configuration: NodeConfiguration | null
  readonly #log: Log
  readonly #handlers: Array<{ readonly keys: readonly string[]; readonly prepare: PrepareReload }> =
    []
  /** The values that the running node uses. */
  readonly #inUse: Map<string, unknown>
  #own: OwnOptions
  #settings: readonly MeshSetting[]
  #inForce: OptionsInForce
  /** Tail of the queue of changes. Each change waits for the previous one. */
  #last: Promise<unknown> = Promise.resolve()

  constructor({ own, configuration, settings, log }: ReloadingDeps) {
    this.#configuration = configuration
    this.#own = own
    this.#settings = settings
    this.#log = log
    this.#inForce = withMeshSettings(own, settings)
    this.#inUse = new Map(Object.entries(this.#inForce.values))
  }

  /** State at this node of each mesh-wide setting, by key, except those of databases. */
  get settingStates(): ReadonlyMap<string, SettingState> {
    return this.#inForce.states
  }

  /** The value of an option that the running node uses. */
  inUse(key: string): unknown {
    return this.#inUse.get(key)
  }

  add(keys: readonly string[], prepare: PrepareReload): void {
    this.#handlers.push({ keys, prepare })
    // The component has the options from the start, which mesh settings may have changed since.
    if (this.#unappliedSettings().length > 0)
      this.#enqueue(() => this.#applySettings()).catch((error: unknown) => {
        this.#log.error({ err: error, keys }, 'applying settings of the mesh failed')
      })
  }

  /** Notes a change that a command made in the file and on the running node. */
  handleOwnChange(before: string, after: string): void {
    if (this.#configuration === null) return
    const next = this.#configuration.ownWithText(after)
    const previous = this.#configuration.ownWithText(before)
    const given = new Map(this.#own.given)
    const names = new Set([...previous.given.keys(), ...next.given.keys()])
    for (const key of names) {
      const value = next.given.get(key)
      if (isDeepStrictEqual(previous.given.get(key)?.value, value?.value)) continue
      if (value === undefined) given.delete(key)
      else given.set(key, value)
      this.#inUse.set(key, next.values[key])
    }
    const { withGiven } = this.#own
    this.#own = { ...withGiven(given), given, withGiven }
    this.#inForce = withMeshSettings(this.#own, this.#settings)
  }

  /** @throws MeshError of the configuration, or of a component; nothing has changed then */
  async run(): Promise<ReloadReport> {
    return await this.#enqueue(() => this.#run())
  }

  /**
   * Applies new settings of the whole mesh, except where the node sets the option itself.
   * @throws MeshError of a component; nothing has changed then
   */
  async changeSettings(settings: readonly MeshSetting[]): Promise<void> {
    await this.#enqueue(async () => {
      const before = { settings: this.#settings, inForce: this.#inForce }
      this.#settings = settings
      this.#inForce = withMeshSettings(this.#own, settings)
      try {
        await this.#applySettings()
      } catch (error) {
        this.#settings = before.settings
        this.#inForce = before.inForce
        throw error
      }
    })
  }

  async #enqueue<T>(change: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(change)
    this.#last = turn.catch(() => undefined)
    return await turn
  }

  /** Returns the changeable options whose current value is not in use yet. */
  #unappliedSettings(): string[] {
    const reloadable = new Set(this.#handlers.flatMap(({ keys }) => keys))
    return MESH_OPTION_KEYS.filter(
      (key) =>
        reloadable.has(key) && !isDeepStrictEqual(this.#inUse.get(key), this.#inForce.values[key]),
    )
  }

  async #applySettings(): Promise<void> {
    const changed = this.#unappliedSettings()
    const { options, values } = this.#inForce
    const prepared: PreparedReload[] = []
    for (const { keys, prepare } of this.#handlers)
      if (keys.some((key) => changed.includes(key))) prepared.push(await prepare(options, values))
    for (const { apply } of prepared) apply()
    for (const key of changed) this.#inUse.set(key, values[key])
  }

  async #run(): Promise<ReloadReport> {
    const reread = this.#configuration?.reread()
    const next = reread ?? this.#own
    const overridden = reread?.overridden() ?? []
    const inForce = withMeshSettings(next, this.#settings)
    const prepared: PreparedReload[] = []
    for (const { prepare } of this.#handlers)
      prepared.push(await prepare(inForce.options, inForce.values))

    const different = differences(this.#inUse, inForce.values)
    const onlyAtStart = new Set(prepared.flatMap(({ needsRestart = [] }) => needsRestart))
    const reloadable = new Set(this.#handlers.flatMap(({ keys }) => keys))
    const isApplied = (key: string): boolean => reloadable.has(key) && !onlyAtStart.has(key)
    const applied = different.filter(isApplied)
    for (const { apply } of prepared) apply()
    for (const key of applied) this.#inUse.set(key, inForce.values[key])
    this.#own = next
    this.#inForce = inForce
    for (const one of prepared) await one.finish?.()

    const report: ReloadReport = {
      changed: unique([...applied, ...prepared.flatMap(({ changed = [] }) => changed)]),
      needsRestart: unique([...different.filter((key) => !isApplied(key)), ...onlyAtStart]),
      ...(overridden.length > 0 && { overridden }),
    }
    this.#log.info(report, describeReload(report))
    return report
  }
}

export function describeReload({ changed, needsRestart }: ReloadReport): string {
  const done =
    changed.length === 0 ? 'Reloaded; nothing to apply' : `Reloaded ${changed.join(', ')}`
  return needsRestart.length === 0
    ? done
    : `${done}. Restart the node to apply ${needsRestart.join(', ')}`
}

/** Keys whose values differ. */
function differences(before: ReadonlyMap<string, unknown>, after: ValuesByKey): string[] {
  return Object.keys(after).filter((key) => !isDeepStrictEqual(before.get(key), after[key]))
}

function unique(keys: readonly string[]): string[] {
  return [...new Set(keys)].sort()
}
