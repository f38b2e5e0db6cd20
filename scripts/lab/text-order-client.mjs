/** Prints one build's answers for text-order.ts. Each build needs a process for its own DuckDB. */
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'

const [checkout, folder] = process.argv.slice(2)
const { createNode } = await import(join(checkout, 'dist/index.js'))
const node = await createNode({
  dataDir: await mkdtemp(join(folder, 'node-')),
  listen: '127.0.0.1:0',
  databases: { lab: join(folder, 'data') },
})

async function ask(sql) {
  const result = await node.query(sql, { database: 'lab', timeoutMs: 600_000 })
  const rows = await Array.fromAsync(result.rows())
  return { rows, warns: (result.warnings ?? []).length > 0 }
}

try {
  const { rows: columns } = await ask(
    `SELECT table_name AS t, column_name AS c FROM information_schema.columns
     WHERE data_type = 'VARCHAR' OR column_name = 'v'`,
  )
  const answers = {}
  for (const { t, c } of columns) {
    const shown = t.startsWith('generated') ? 'id' : `DISTINCT "${c}"`
    for (const sql of [
      `SELECT count(DISTINCT "${c}") AS shown FROM ${t}`,
      `SELECT ${shown} AS shown FROM ${t} WHERE "${c}" IS NOT NULL ORDER BY "${c}"`,
    ]) {
      const { rows, warns } = await ask(sql)
      answers[sql] = { values: rows.map((row) => String(row.shown)), warns }
    }
  }
  process.stdout.write(JSON.stringify(answers))
} finally {
  await node.stop('the lab is over')
}
