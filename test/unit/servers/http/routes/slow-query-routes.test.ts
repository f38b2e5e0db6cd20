import { expect, it } from 'vitest'
import { fakeApp, fakeNode, slowQuery } from '../fake-node.ts'

it('lists slow queries, the newest first, of all databases or one', async () => {
  const { app, close } = await fakeApp(fakeNode())
  const ids = async (parameters: string): Promise<unknown> => {
    const response = await app.inject({
      url: `/api/v1/slow-queries${parameters}`,
      headers: { host: 'localhost' },
    })
    const { queries } = response.json<{ queries?: ReadonlyArray<{ id: number; plan: string }> }>()
    return queries?.map(({ id, plan }) => `${id} ${plan}`) ?? response.statusCode
  }
  expect(await ids('')).toEqual(['3 SEQ_SCAN', '2 SEQ_SCAN', '1 SEQ_SCAN'])
  expect(await ids('?database=users')).toEqual(['3 SEQ_SCAN', '1 SEQ_SCAN'])
  expect(await ids('?database=users&limit=1')).toEqual(['3 SEQ_SCAN'])
  expect(await ids('?limit=0')).toBe(400)
  await close()
})

it('lists the slowest first on request, however old they are', async () => {
  const node = fakeNode()
  const durations = [20_200, 290, 1_000]
  const { app, close } = await fakeApp({
    ...node,
    inspection: {
      ...node.inspection,
      slowQueries: () =>
        durations.map((durationMs, index) => ({
          ...slowQuery(index),
          database: 'users',
          durationMs,
        })),
    },
  })
  const response = await app.inject({
    url: '/api/v1/slow-queries?database=users&order=slowest&limit=2',
    headers: { host: 'localhost' },
  })
  const { queries } = response.json<{ queries: ReadonlyArray<{ durationMs: number }> }>()
  expect(queries.map(({ durationMs }) => durationMs)).toEqual([20_200, 1_000])
  await close()
})
