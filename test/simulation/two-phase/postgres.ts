/** A PostgreSQL database with prepared transactions. A statement is the number of a transfer. */
import { MeshError, notStarted } from '../../../src/base/errors.ts'
import type { EngineTransaction, QueryEngine } from '../../../src/engines/engine.ts'
import type { Outcome } from '../../../src/queries/two-phase/core/registers.ts'
import type { Process } from '../processes/scheduler.ts'
import { type Call, emptyResult, Store, transferOf } from './store.ts'

export class PostgresStore extends Store {
  readonly prepared = new Map<string, { readonly transfer: number; readonly sinceWallMs: number }>()

  engineAt(process: Process, call: Call): QueryEngine {
    const finish = (name: string, outcome: Outcome): Promise<boolean> =>
      call(() => {
        const found = this.prepared.get(name)
        if (found !== undefined && outcome === 'commit') this.committed.add(found.transfer)
        return this.prepared.delete(name)
      })
    const begin = (): EngineTransaction => {
      let transfer = -1
      let preparedAs: string | null = null
      let isOpen = true
      return {
        execute: ({ sql }) => call(() => ((transfer = transferOf(sql) ?? transfer), emptyResult())),
        prepare: (name) =>
          call(() => {
            if (!isOpen) throw notStarted('ERR_TRANSACTION_LOST', 'the transaction has ended')
            if (this.prepared.has(name)) throw new MeshError('ERR_SQL', `${name} is in use`)
            this.prepared.set(name, { transfer, sinceWallMs: process.wallMs() })
            preparedAs = name
          }),
        commit: async () => {
          if (preparedAs !== null) await finish(preparedAs, 'commit')
          else if (transfer >= 0) this.committed.add(transfer)
        },
        rollback: () => Promise.resolve(void (isOpen = false)),
      }
    }
    const list = (withLocks = false) =>
      [...this.prepared].map(([name, { sinceWallMs }]) => {
        return {
          name,
          sinceWallMs,
          ageMs: process.wallMs() - sinceWallMs,
          locks: withLocks ? ['accounts'] : [],
        }
      })
    return {
      ...this.commonEngine('postgres'),
      begin: () => call(begin),
      currentPosition: () => Promise.resolve(`end of ${this.name}`),
      prepared: {
        identify: () => call(() => ({ store: this.name, isEnabled: true })),
        list: (options) => call(() => list(options?.withLocks)),
        finish,
      },
    }
  }
}
