/** On a connection whose server falls silent. */
import { EventEmitter } from 'node:events'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { PostgresTransaction } from '../../../../../src/engines/postgres/connections/engine-transaction.ts'
import {
  QueryRun,
  type RunClient,
} from '../../../../../src/engines/postgres/connections/query-run.ts'

class FakeClient extends EventEmitter {
  readonly asked: string[] = []
  isCut = false
  readonly connection = {
    stream: {
      destroy: () => {
        this.isCut = true
      },
    },
  }
  #silentAt: RegExp

  constructor(silentAt: RegExp) {
    super()
    this.#silentAt = silentAt
  }

  query(sql: string): Promise<{ command: string }> {
    this.asked.push(sql.split(/[ ;]/)[0] as string)
    return this.#silentAt.test(sql)
      ? new Promise(() => undefined)
      : Promise.resolve({ command: sql.split(' ')[0] as string })
  }
}

function setup(silentAt: RegExp) {
  const client = new FakeClient(silentAt)
  const caller = new AbortController()
  const closing = new AbortController()
  const released: string[] = []
  const lost: string[] = []
  const begun = PostgresTransaction.begin({
    on: { client, backendPid: 7 } as unknown as RunClient,
    access: 'write',
    signal: AbortSignal.any([caller.signal, closing.signal]),
    closing: closing.signal,
    idleTimeoutMs: 30_000,
    timeoutMs: 600_000,
    cancel: () => Promise.resolve(true),
    release: (state) => {
      released.push(state)
    },
    savepointOf: () => Promise.resolve(null),
    start: () => Promise.reject(new Error('not asked for')),
    onLost: ({ code }) => {
      lost.push(code)
    },
  })
  begun.catch(() => undefined)
  return { client, caller, closing, released, lost, begun }
}

beforeEach(() => {
  vi.useFakeTimers()
})
afterEach(() => {
  vi.useRealTimers()
})

describe('a begin without a response', () => {
  it('times out after 10 s, closes the connection and may be retried elsewhere', async () => {
    const { client, released, begun } = setup(/BEGIN/)
    await vi.advanceTimersByTimeAsync(9_999)
    expect([client.isCut, released]).toEqual([false, []])
    await vi.advanceTimersByTimeAsync(1)
    expect([client.isCut, released, client.listenerCount('end'), vi.getTimerCount()]).toEqual([
      true,
      ['broken'],
      0,
      0,
    ])
    await expect(begun).rejects.toMatchObject({
      code: 'ERR_NOT_SERVING',
      details: { started: 'no' },
    })
  })

  it('is cancelled with its caller or the engine', async () => {
    for (const which of ['caller', 'closing'] as const) {
      const { [which]: controller, client, released, begun } = setup(/BEGIN/)
      controller.abort()
      await vi.advanceTimersByTimeAsync(0)
      expect([client.isCut, released]).toEqual([true, ['broken']])
      await expect(begun).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    }
  })
})

describe('a commit without a response', () => {
  it('is ambiguous after 30 s, and closes its connection', async () => {
    const { client, caller, released, begun } = setup(/COMMIT/)
    const committing = (await begun).commit()
    committing.catch(() => undefined)
    // The caller has stopped waiting, which changes nothing.
    caller.abort()
    await vi.advanceTimersByTimeAsync(29_999)
    expect([client.isCut, released]).toEqual([false, []])
    await vi.advanceTimersByTimeAsync(1)
    expect([client.isCut, released, client.asked, vi.getTimerCount()]).toEqual([
      true,
      ['broken'],
      ['BEGIN', 'COMMIT'],
      0,
    ])
    await expect(committing).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
  })

  it('times out after 5 s when the engine closes', async () => {
    const { client, closing, released, begun } = setup(/COMMIT/)
    const committing = (await begun).commit()
    committing.catch(() => undefined)
    closing.abort()
    await vi.advanceTimersByTimeAsync(4_999)
    expect([client.isCut, released]).toEqual([false, []])
    await vi.advanceTimersByTimeAsync(1)
    expect([client.isCut, released]).toEqual([true, ['broken']])
    await expect(committing).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
  })

  it('leaves no timer after a response', async () => {
    const { client, released, begun } = setup(/nothing/)
    await (await begun).commit()
    expect([client.isCut, released, client.asked, vi.getTimerCount()]).toEqual([
      false,
      ['clean'],
      ['BEGIN', 'COMMIT', 'DISCARD', 'SELECT'],
      0,
    ])
  })
})

describe('a connection that is lost', () => {
  it('is reported once between two statements', async () => {
    const { client, released, lost, begun } = setup(/nothing/)
    const transaction = await begun
    client.emit('end')
    expect(lost).toEqual(['ERR_TRANSACTION_LOST'])
    await transaction.rollback()
    client.emit('end')
    expect([client.asked, released, lost]).toEqual([
      ['BEGIN'],
      ['broken'],
      ['ERR_TRANSACTION_LOST'],
    ])
  })

  it('is reported by a pending begin or commit', async () => {
    const beginning = setup(/BEGIN/)
    beginning.client.emit('end')
    const committing = setup(/COMMIT/)
    void (await committing.begun).commit().catch(() => undefined)
    committing.client.emit('end')
    expect([beginning.lost, committing.lost]).toEqual([[], []])
  })
})

describe('a statement that the server was told to stop, and does not', () => {
  it('is cut off after 5 s', async () => {
    const client = new FakeClient(/SELECT/)
    const caller = new AbortController()
    const statement = new QueryRun({
      on: { client, session: { send: () => undefined } } as unknown as RunClient,
      signal: caller.signal,
      cancel: () => Promise.resolve(true),
      onEnd: () => undefined,
    })
    statement.runWhole({ sql: 'SELECT 1', values: [], types: [] }).catch(() => undefined)
    caller.abort()
    await vi.advanceTimersByTimeAsync(4_999)
    expect(client.isCut).toBe(false)
    await vi.advanceTimersByTimeAsync(1)
    expect(client.isCut).toBe(true)
  })
})
