/**
 * Compares a transaction across databases with separate transactions of the same statements, at the
 * same node and in turns. The servers sync their commits, and so do the three voters.
 */
import type { Client, Transaction } from '../../src/index.ts'
import { collect } from '../../test/support/collect.ts'
import { postgresBin } from '../../test/support/processes/postgres.ts'
import { readFlags } from '../flags.ts'
import { median } from '../lab/figures.ts'
import type { LabNode } from '../lab/lab-node.ts'
import { Bank } from '../lab/transfers/bank.ts'

const RATIO_MAX = 3.5
const { values } = readFlags(
  `npm run bench -- transactions [--short] [--check]\n\n  --check  exit with 1 if two PostgreSQL databases take more than ${RATIO_MAX} times two separate commits`,
  {
    options: {
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
    },
  },
)

async function update(transaction: Transaction, database: string): Promise<void> {
  const sql = 'UPDATE accounts SET amount = amount + 1 WHERE id = 1'
  await collect(await transaction.query(sql, { database }))
}

/** Returns the time of the whole transaction, and of its commit. */
async function timed(client: Client, databases: readonly string[]): Promise<[number, number]> {
  const startedMs = performance.now()
  const workedMs = await client.transaction(databases, async (transaction) => {
    for (const database of databases) await update(transaction, database)
    return performance.now()
  })
  return [performance.now() - startedMs, performance.now() - workedMs]
}

/** Prints the medians, and returns the larger of the two ratios. */
async function compare(client: Client, pair: readonly [string, string]): Promise<number> {
  const rounds = values.short ? 20 : 400
  const samples: Array<readonly number[]> = []
  for (let round = -rounds / 4; round < rounds; round++) {
    const [one, other] = [await timed(client, [pair[0]]), await timed(client, [pair[1]])]
    const across = await timed(client, pair)
    if (round >= 0) samples.push([one[0] + other[0], across[0], one[1] + other[1], across[1]])
  }
  const medianOf = (column: number): number => median(samples.map((row) => row[column] ?? NaN))
  const ratios = ['whole transaction', 'commit alone'].map((what, at) => {
    const [separateMs, acrossMs] = [medianOf(2 * at), medianOf(2 * at + 1)]
    process.stdout.write(
      `${`${pair.join(' + ')}, ${what}`.padEnd(34)}separate ${separateMs.toFixed(2)} ms, across ${acrossMs.toFixed(2)} ms: ${(acrossMs / separateMs).toFixed(2)} ×\n`,
    )
    return acrossMs / separateMs
  })
  return Math.max(...ratios)
}

if (postgresBin !== null) {
  const bank = await Bank.open(['fsync = on'])
  try {
    const client = await (bank.nodes[0] as LabNode).client()
    process.stdout.write('east and west are PostgreSQL servers, vault is DuckDB\n')
    const ratio = await compare(client, ['east', 'west'])
    await compare(client, ['east', 'vault'])
    if (values.check && ratio > RATIO_MAX) process.exitCode = 1
  } finally {
    await bank.close()
  }
} else if (values.check) process.exitCode = 1
