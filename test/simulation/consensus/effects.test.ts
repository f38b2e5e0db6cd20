import { describe, expect, it } from 'vitest'
import { effectsOf } from './effects.ts'
import { History } from './history.ts'

const claimOf = (id: string) => ({ id, lease: 'backup', ttlMs: 1_000 })

/** Returns a history of 60 lost claims. The voters applied the last two, and then `seen`. */
function afterOutage(): History {
  const history = new History(1)
  const ids = [...Array.from({ length: 60 }, (_, index) => `lost${index}`), 'seen']
  for (const [atMs, id] of ids.entries()) {
    const claim = claimOf(id)
    history.note({ kind: 'lease', client: 0, call: id, atMs, input: { kind: 'claim', claim } })
    if (atMs < 58) continue
    const [effect = ''] = effectsOf({ kind: 'claim', claim } as never, [{}] as never)
    history.note({ kind: 'applied', effect, atMs: 100 + atMs })
  }
  return history
}

function renew(history: History, ahead: number): void {
  const input = { kind: 'renew', claimId: 'seen' } as const
  history.note({ kind: 'lease', client: 0, call: 'renew', atMs: 200, input })
  history.note({ kind: 'answer', call: 'renew', atMs: 201, output: { kind: 'waiting', ahead } })
}

describe('a history with many lost calls', () => {
  it('is explained by those that the voters applied', () => {
    const history = afterOutage()
    renew(history, 2)
    expect(() => history.check()).not.toThrow()
  })

  it('is refused if an answer needs a call that no voter applied', () => {
    const history = afterOutage()
    renew(history, 3)
    expect(() => history.check()).toThrow('not linearizable')
  })
})
