import { expect, it } from 'vitest'
import { postgresVersion } from '../../support/processes/postgres.ts'
import { describeVerdict } from './report.ts'
import { withJudge, withPostgres } from './servers.ts'
import { OF_SERVER, runSignatures, sharedFunctions } from './signatures.ts'
import { OutcomeTable } from './table.ts'

it.skipIf(postgresVersion() !== 15)(
  'treats each function, operator and cast of PostgreSQL 15 as docs/DIALECT.md says',
  async () => {
    const table = new OutcomeTable()
    const silent: string[] = []
    const names = await withPostgres((server) =>
      withJudge(server, async (judge) => {
        await runSignatures(judge, /./, (subject, verdict) => {
          table.add(subject, verdict)
          if (verdict.outcome === 'silent') silent.push(describeVerdict(verdict))
        })
        return [...(await sharedFunctions(judge)).keys()]
      }),
    )
    const uncompared = names.filter((name) => !table.has(name))
    await expect(table.page(uncompared)).toMatchFileSnapshot('../../../docs/DIALECT.md')
    expect(silent).toEqual([])
    expect(uncompared.filter((name) => !OF_SERVER.test(name))).toEqual([])
  },
  1_800_000,
)
