/** The statements run on a simulated table here, and on DuckDB in an integration test. */
import { expect, it, vi } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import type { EngineTransaction } from '../../../../src/engines/engine.ts'
import { DuckDbDecisions } from '../../../../src/queries/two-phase/duckdb-decisions.ts'
import { DuckDbStore } from '../../../simulation/two-phase/duckdb.ts'
import { VirtualClock } from '../../../support/clock.ts'

const { signal } = new AbortController()

function setUp() {
  const store = new DuckDbStore('vault')
  const clock = new VirtualClock()
  const engine = store.engineAt(clock, (work) => Promise.resolve().then(work))
  let ids = 0
  const decisions = new DuckDbDecisions({ engine, clock, signal, newId: () => String(++ids) })
  const begin = async () => (await engine.begin?.({ access: 'write', signal })) as EngineTransaction
  return { store, clock, engine, decisions, begin }
}

it('creates its table once, also for two registers at the same time', async () => {
  const { decisions, store, engine } = setUp()
  const begin = vi.spyOn(engine, 'begin')
  const [one, two] = await Promise.all([decisions.create('a'), decisions.create('a')])
  expect([two.identity, begin.mock.calls[0]?.[0].access]).toEqual([one.identity, 'write'])
  store.rows = new Map([...(store.rows ?? [])].reverse())
  expect((await decisions.read()).identity).toBe(one.identity)
  store.rows = new Map([...store.rows].filter(([key]) => key !== ''))
  expect(await decisions.read()).toEqual({ identity: null, floor: 0, registers: [] })
})

it('refuses the commit of a transaction that it has aborted', async () => {
  const { decisions, begin } = setUp()
  const register = await decisions.create('a')
  expect(await decisions.settle(register)).toEqual({ verdict: 'abort', version: 2 })
  expect(await decisions.has(register, signal)).toBe(false)
  await expect(decisions.mark(await begin(), register, 'commit 1')).rejects.toMatchObject({
    code: 'ERR_TRANSACTION_LOST',
  })
  await decisions.remove({ ...register, value: '' })
  expect((await decisions.read()).registers).toEqual([
    { key: register.key, version: 2, value: 'abort 1' },
  ])
})

it('reports a conflict with a branch that commits, and rolls its own transaction back', async () => {
  const { decisions, begin, engine } = setUp()
  const register = await decisions.create('a')
  await decisions.mark(await begin(), register, 'commit 1')
  const own = await begin()
  const rollback = vi.spyOn(own, 'rollback')
  vi.spyOn(engine, 'begin').mockResolvedValue(own)
  await expect(decisions.settle(register)).rejects.toMatchObject({
    code: 'ERR_TRANSACTION_CONFLICT',
  })
  expect(rollback).toHaveBeenCalledOnce()
})

it('passes on the errors of its engine, and gives up on a silent one', async () => {
  const { decisions, engine, clock } = setUp()
  const register = await decisions.create('a')
  const execute = vi.spyOn(engine, 'execute').mockRejectedValue(new MeshError('ERR_SQL', 'broken'))
  await expect(decisions.has(register, signal)).rejects.toThrow('broken')
  expect(execute.mock.calls[0]?.[0]).toMatchObject({ isOwn: true, parameters: [] })
  vi.spyOn(engine, 'begin').mockReturnValue(new Promise(() => undefined))
  const reading = decisions.read()
  clock.advance(20_000)
  await expect(reading).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
})
