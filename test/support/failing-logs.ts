/** Makes the logs of chosen voters fail, as on a full disk. */
import { vi } from 'vitest'
import { ConsensusLog } from '../../src/coordination/raft/log-file.ts'

export class FailingLogs {
  /** Data folders on failing disks. */
  readonly failing = new Set<string>()
  readonly #folders = new WeakMap<ConsensusLog, string>()

  constructor() {
    const [create, open] = [ConsensusLog.create, ConsensusLog.open].map((make) =>
      make.bind(ConsensusLog),
    ) as [typeof ConsensusLog.create, typeof ConsensusLog.open]
    // Called with the log as `this` below.
    const save = Reflect.get(ConsensusLog.prototype, 'save') as ConsensusLog['save']
    const folders = this.#folders
    const { failing } = this
    vi.spyOn(ConsensusLog, 'create').mockImplementation(async (folder, state) => {
      if (failing.has(folder)) throw new Error('no space left')
      const log = await create(folder, state)
      folders.set(log, folder)
      return log
    })
    vi.spyOn(ConsensusLog, 'open').mockImplementation(async (folder) => {
      const opened = await open(folder)
      if (opened.kind === 'whole') folders.set(opened.log, folder)
      return opened
    })
    vi.spyOn(ConsensusLog.prototype, 'save').mockImplementation(function (
      this: ConsensusLog,
      saves,
      done,
    ) {
      if (!failing.has(folders.get(this) ?? '')) return save.call(this, saves, done)
      setImmediate(() => done(new Error('no space left')))
    })
  }

  restore(): void {
    vi.restoreAllMocks()
  }
}
