/** Settings of the mesh that this node cannot apply, for the status, the log and other nodes. */
import type { SettingState } from './core/settings.ts'
import type { RefusedRecord, Refusal } from './core/accept-settings.ts'
import type { Log } from '../../base/log.ts'
import type { SettingsStatusView } from './views.ts'

/** Logs each problem once, until it is solved. */
export class ProblemLog {
  readonly #log: Log
  #reported = new Set<string>()

  constructor(log: Log) {
    this.#log = log
  }

  report(problems: SettingsStatusView['problems']): void {
    const before = this.#reported
    this.#reported = new Set(problems.map(({ key, reason }) => `${key} ${reason}`))
    for (const { key, reason, nextStep } of problems)
      if (!before.has(`${key} ${reason}`))
        this.#log.warn(
          { key, nextStep },
          `this node cannot apply the mesh's setting ${key}: ${reason}`,
        )
  }
}

/**
 * Returns the states of the settings that do not apply as agreed. An earlier value of a refused
 * setting may still be in force.
 */
export function unapplied(
  states: ReadonlyArray<readonly [string, SettingState]>,
  refused: ReadonlyMap<string, RefusedRecord>,
  nameOf: (peerId: string) => string,
): ReadonlyMap<string, SettingState> {
  return new Map([
    ...states.filter(([, { kind }]) => kind !== 'applied'),
    ...Array.from(refused.values(), ({ record, refusal }): [string, SettingState] => [
      record.key,
      { kind: 'failed', ...explain(refusal, record.key, nameOf(record.peerId)) },
    ]),
  ])
}

function explain(
  refusal: Refusal,
  key: string,
  author: string,
): { readonly reason: string; readonly nextStep: string } {
  const set = `rdb settings:set ${key} VALUE --everywhere`
  switch (refusal) {
    case 'unsigned':
      return {
        reason: `the agreed value of ${key} is not signed by a node`,
        nextStep: `Set it again: ${set}`,
      }
    case 'forbidden':
      return {
        reason: `the rule peers.settings of this node does not allow ${author} to change ${key}`,
        nextStep: `Change it at a node that may, or add the PeerId of ${author} to peers.settings.`,
      }
    case 'older':
      return {
        reason:
          'etcd or the coordination group has an older value than this node has seen, which stays in force',
        nextStep: `Set it again: ${set}. After a restore on purpose, take over the older settings: rdb settings:forget`,
      }
    case 'missing':
      return {
        reason:
          'gone from etcd or the coordination group, though nobody has removed it; it stays in force here',
        nextStep: `Remove it: rdb settings:unset ${key} --everywhere. Or set it again: ${set}`,
      }
  }
}

export function problemsOf(
  states: ReadonlyMap<string, SettingState>,
): SettingsStatusView['problems'] {
  return [...states].flatMap(([key, state]) =>
    state.kind === 'failed' ? [{ key, reason: state.reason, nextStep: state.nextStep }] : [],
  )
}
