import { expect, it } from 'vitest'
import { MeshEngine } from '../../../../src/monitoring/mesh-tables/mesh-engine.ts'

it('a query of a starting node waits, and is refused once the node stops', async () => {
  const engine = new MeshEngine()
  expect(engine.isReady()).toBe(false)
  let isAnswered = false
  const asked = engine.classify('SELECT 1 FROM nodes').finally(() => {
    isAnswered = true
  })
  await Promise.resolve()
  expect(isAnswered).toBe(false)
  await engine.close()
  await expect(asked).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
})

it('a query of a starting node that is cancelled ends at once', async () => {
  const cancelled = new AbortController()
  const asked = new MeshEngine().classify('SELECT 1 FROM nodes', cancelled.signal)
  cancelled.abort(new Error('not needed any more'))
  await expect(asked).rejects.toThrow('not needed any more')
})
