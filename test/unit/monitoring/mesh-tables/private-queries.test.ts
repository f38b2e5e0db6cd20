import { describe, expect, it } from 'vitest'
import { NO_PLUGINS } from '../../../../src/node/plugins.ts'
import { executeAdmitted } from '../../../../src/queries/admission/admitted-run.ts'
import { withMeshDatabase } from '../../../../src/node/with-mesh-database.ts'
import { createRowsResult } from '../../../../src/query-protocol/results/rows-result.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

const clock = new VirtualClock()
const signal = new AbortController().signal
const request = {
  sql: 'SELECT 1',
  parameters: [],
  priority: 'low',
  access: 'read',
  deadlineMs: 5_000,
  signal,
} as const
const fullAdmission = {
  tryEnter: () => null,
  enter: () => Promise.reject(new Error('the lines are full')),
  services: { start: () => null },
} as unknown as Parameters<typeof executeAdmitted>[0]['admission']

describe('the private database of a node', () => {
  it('is queried without admission', async () => {
    const execute = (): Promise<ReturnType<typeof createRowsResult>> =>
      Promise.resolve(createRowsResult([{ name: 'n', type: 'double' }], [[1]]))
    await expect(
      executeAdmitted({ admission: fullAdmission, clock }, { database: 'users', execute }, request),
    ).rejects.toThrow('the lines are full')
    await expect(
      executeAdmitted(
        { admission: fullAdmission, clock },
        { database: 'reedbase', isPrivate: true, execute },
        request,
      ),
    ).resolves.toMatchObject({ format: 'columns' })
  })

  it('exists on every node, and reserves its name', async () => {
    const log = createRecordingLog()
    const { plugins, meshEngine } = withMeshDatabase(NO_PLUGINS)
    expect(await plugins.databases[0]?.open(log)).toBe(meshEngine)
    expect(meshEngine).toMatchObject({
      database: 'reedbase',
      kind: 'mesh',
      role: 'replica',
      isPrivate: true,
      isReadOnly: true,
    })
    const taken = {
      ...NO_PLUGINS,
      databases: [{ name: 'reedbase', open: () => Promise.reject(new Error('not asked')) }],
    }
    expect(() => withMeshDatabase(taken)).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID' }),
    )
  })
})
