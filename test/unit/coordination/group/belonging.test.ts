import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Belonging } from '../../../../src/coordination/group/belonging.ts'
import type { Voter } from '../../../../src/coordination/voters/voter.ts'
import { turn } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

it('keeps the voters that it learns while a replaced voter tries its disk', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'reedbase-belonging-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const belonging = new Belonging({
    selfPeerId: 'self',
    dataDir,
    log: silentLog,
    createVoter: ({ id }) => ({ id, stop: () => undefined }) as Voter,
    onGroup: () => undefined,
  })
  await belonging.enlist('a'.repeat(32), 'leader')
  belonging.suspend()
  const repaired = belonging.repair()
  await turn()
  belonging.setVoters(['leader', 'new'])
  await repaired
  expect(belonging.group).toMatchObject({ voters: ['leader', 'new'], voterId: null })
  await belonging.stop()
})
