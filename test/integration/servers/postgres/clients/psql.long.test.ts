/**
 * PostgreSQL's own programs use the mesh: psql with its commands, pgbench with each protocol, and
 * pg_dump. They print the same for a server behind the mesh as for the server itself, and psql
 * describes a DuckDB file as it describes the same tables on a server.
 */
import { spawnSync } from 'node:child_process'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { SampleNode, sampleDatabases } from '../../../../support/processes/sample-node.ts'
import { postgresBin } from '../../../../support/processes/postgres.ts'
import { announceMissing } from './client-programs.ts'

const hasPsql = spawnSync('psql', ['--version']).status === 0
if (!hasPsql) announceMissing('psql', 'postgresql-client')

/** Commands whose output is the same for a DuckDB file as for a server. */
const DESCRIPTIONS = [
  '\\d',
  '\\dt',
  '\\dv',
  '\\di',
  '\\dn',
  '\\d customers',
  '\\d orders',
  '\\d unpaid',
]
/** Commands whose output shows the server's own objects. */
const LISTS = ['\\l', '\\du', '\\df', '\\ds', '\\dT', '\\dp', '\\dt+', '\\d+ orders', '\\conninfo']
const RARE = [
  ...['\\da', '\\db', '\\dc', '\\dC', '\\dd', '\\dD', '\\ddp', '\\dE', '\\des', '\\deu', '\\dew'],
  ...['\\dF', '\\dFd', '\\dFp', '\\dFt', '\\dg', '\\dL', '\\dm', '\\do', '\\dO', '\\dP', '\\drds'],
  ...['\\dRp', '\\dRs', '\\dx', '\\dX', '\\dy', '\\dA', '\\dAc', '\\dAf', '\\dAo', '\\dAp'],
  ...['\\sf pg_get_userbyid', '\\sv unpaid', '\\dS pg_class', '\\dfS lower', '\\l+'],
]

/** A dump without the key that pg_dump draws for each. */
const withoutKey = (dump: string): string => dump.replaceAll(/^(\\(?:un)?restrict) \w+$/gm, '$1')

describe.skipIf(!hasPsql)("PostgreSQL's own programs", () => {
  let sample: SampleNode
  beforeAll(async () => {
    sample = await SampleNode.start()
  })
  afterAll(async () => {
    await sample.stop()
  })

  /** Output of each command, all in one session. */
  async function psql(
    commands: readonly string[],
    database: string,
    env: NodeJS.ProcessEnv = {},
  ): Promise<Map<string, string>> {
    const stdin = commands.map((command) => `${command}\n\\echo @@@\n`).join('')
    const args = ['-X', '-v', 'ON_ERROR_STOP=1']
    const { code, stdout, stderr } = await sample.run('psql', args, database, { stdin, env })
    expect([code, stderr.replaceAll(/^Did not find any .*\n/gm, '')]).toEqual([0, ''])
    const outputs = stdout.split('@@@\n')
    return new Map(commands.map((command, index) => [command, outputs[index] ?? '']))
  }
  const direct = (): NodeJS.ProcessEnv => ({ PGPORT: String(sample.server?.port) })

  it.skipIf(postgresBin === null)('psql describes a server as without the mesh', async () => {
    const commands = [...DESCRIPTIONS, ...LISTS.slice(0, -1), ...RARE]
    expect(await psql(commands, 'store')).toEqual(await psql(commands, 'store', direct()))
  })

  it('psql describes a DuckDB file', async () => {
    const described = await psql(DESCRIPTIONS, 'shop')
    expect(described.get('\\d orders')).toContain('"orders_pkey" PRIMARY KEY')
    if (postgresBin !== null) expect(described).toEqual(await psql(DESCRIPTIONS, 'store', direct()))
    const listed = await psql(LISTS, 'shop')
    expect(listed.get('\\l')).toContain('shop')
    expect(listed.get('\\conninfo')).toContain(`at port "${sample.port}"`)
  })

  it.each(sampleDatabases)('psql copies out of and into %s', async (database) => {
    const file = join(sample.node.dataDir, `${database}.csv`)
    const copied = await psql(
      [
        `\\copy (SELECT id, note FROM orders WHERE id < 4 ORDER BY id) TO '${file}' CSV HEADER`,
        'COPY customers FROM STDIN WITH (FORMAT csv);\n50,Barbara\n51,"Donald, K."\n\\.',
        'DELETE FROM customers WHERE id >= 50 RETURNING name;',
        `\\! cat ${file}`,
      ],
      database,
    )
    await rm(file)
    expect([...copied.values()]).toEqual([
      'COPY 3\n',
      'COPY 2\n',
      '    name    \n------------\n Barbara\n Donald, K.\n(2 rows)\n\nDELETE 2\n',
      'id,note\n1,order 1\n2,order 2\n3,order 3\n',
    ])
  })

  it.each(sampleDatabases)('pgbench runs its protocols against %s', async (database) => {
    const script = join(sample.node.dataDir, `${database}.sql`)
    await writeFile(script, '\\set id random(1, 1000)\nSELECT amount FROM orders WHERE id = :id;\n')
    for (const protocol of ['simple', 'extended', 'prepared']) {
      const args = ['-n', '-M', protocol, '-c', '4', '-t', '25', '-f', script]
      const { code, stdout, stderr } = await sample.run('pgbench', args, database)
      expect([code, stdout], stderr).toEqual([
        0,
        expect.stringContaining('number of transactions actually processed: 100/100'),
      ])
    }
  })

  describe.skipIf(postgresBin === null)('with a server', () => {
    it('pgbench fills its tables and changes them', async () => {
      const filled = await sample.run('pgbench', ['-i', '-q'], 'store')
      expect([filled.code, filled.stderr]).toEqual([0, expect.stringContaining('done')])
      const { code, stdout, stderr } = await sample.run(
        'pgbench',
        ['-M', 'prepared', '-c', '4', '-t', '25'],
        'store',
      )
      expect([code, stdout], stderr).toEqual([0, expect.stringContaining('100/100')])
      expect(await sample.server?.sql('SELECT count(*) FROM pgbench_history', 'store')).toBe('100')
      await sample.server?.sql(
        'DROP TABLE pgbench_history, pgbench_accounts, pgbench_tellers, pgbench_branches',
        'store',
      )
    })

    it('pg_dump writes what it writes without the mesh', async () => {
      const dumped = await sample.run('pg_dump', [], 'store')
      expect([dumped.code, dumped.stderr]).toEqual([0, ''])
      const expected = await sample.run('pg_dump', [], 'store', { env: direct() })
      expect(withoutKey(dumped.stdout)).toBe(withoutKey(expected.stdout))
      expect(dumped.stdout).toContain('COPY public.orders (id, customer, amount')
    })
  })
})
