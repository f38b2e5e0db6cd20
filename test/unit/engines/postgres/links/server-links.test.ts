import { PassThrough } from 'node:stream'
import { afterEach, describe, expect, it, vi } from 'vitest'
import type { ClientPool } from '../../../../../src/engines/postgres/pool/client-pool.ts'
import type { PooledConnection } from '../../../../../src/engines/postgres/pool/pooled-connection.ts'
import { ServerLife } from '../../../../../src/engines/postgres/links/server-life.ts'
import type { ServerState } from '../../../../../src/engines/postgres/server-watch.ts'
import { ServerLinks } from '../../../../../src/engines/postgres/links/server-links.ts'
import { HeldReceiver } from '../../../../support/lent-server.ts'

function open() {
  const on = {
    client: { connection: { stream: new PassThrough() } },
    session: { handOver: () => new PassThrough() },
    database: { name: 'shop', oid: '1' },
    reported: new Map(),
    linkState: null,
  } as unknown as PooledConnection
  const pool = {
    connections: [on],
    budget: { waiting: [] },
    limits: { names: {} },
    isStray: () => false,
    release: () => undefined,
  }
  const watch = {
    state: { ready: true, role: 'primary', report: null } as ServerState,
    cause: null as unknown,
    tryLogin: () => Promise.resolve<unknown>(null),
    poll: () => Promise.resolve(),
    queryServer: () => Promise.resolve(null),
    fate: { hasCrashed: false },
  }
  const links = new ServerLinks({
    server: new ServerLife(() => watch),
    pool: pool as unknown as ClientPool,
    termsOf: () => Promise.resolve(null),
    code: { ask: () => Promise.resolve(null), roundTripMs: () => 0 },
    isForSession: false,
    cancel: () => Promise.resolve(true),
  })
  const borrow = (receiver: HeldReceiver) =>
    links.borrow(receiver, { acquire: () => Promise.resolve(on), mayServe: () => true })
  return { links, borrow, watch }
}

it('updates a borrowed connection when the replica begins to allow long reads', async () => {
  const { links, borrow, watch } = open()
  const receiver = Object.assign(new HeldReceiver(), { handleServerChange: vi.fn() })
  const { state } = await borrow(receiver)
  expect(state.allowsLongReads).toBe(false)
  watch.state = { ...watch.state, allowsLongReads: true }
  links.followServer()
  links.followServer()
  expect(state.allowsLongReads).toBe(true)
  expect(receiver.handleServerChange).toHaveBeenCalledOnce()
})

describe('when the watch loses the server', () => {
  afterEach(() => vi.useRealTimers())

  it.each([
    ['sessions end if it stays silent', false, new Error('timeout'), ['stopped']],
    ['they go on if it answers again', true, new Error('timeout'), []],
    ['or only refuses logins', false, Object.assign(new Error('full'), { severity: 'FATAL' }), []],
  ])('%s', async (_, ready, cause, losses) => {
    vi.useFakeTimers()
    const { links, borrow, watch } = open()
    const receiver = new HeldReceiver()
    await borrow(receiver)
    links.handleServerLost()
    Object.assign(watch, { state: { ...watch.state, ready }, cause })
    vi.advanceTimersByTime(3_000)
    expect(receiver.losses).toEqual(losses)
    links.close()
  })
})

describe('when the server ends a session', () => {
  const said = (code: string) => Object.assign(new Error(code), { severity: 'FATAL', code })

  it.each([
    ['it has stopped if it is shutting down, although the watch is answered', said('57P03'), true],
    ['or if its port is closed', new Error('ECONNREFUSED'), true],
    ['it runs on if it takes a login', null, false],
    ['or is only full', said('53300'), false],
  ])('%s', async (_, refusal, hasStopped) => {
    const { links, watch } = open()
    watch.tryLogin = () => Promise.resolve(refusal)
    expect(await new ServerLife(() => watch).hasStopped(undefined)).toBe(hasStopped)
    links.close()
  })
})
