/** Prints one build's answers for text-order.ts. Each build needs a process for its own DuckDB. */
import { mkdtemp, readFile } from 'node:fs/promises'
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
  const questions = JSON.parse(await readFile(join(folder, 'questions.json'), 'utf8'))
  const { rows: columns } = await ask(
    `SELECT table_name AS t, column_name AS c FROM information_schema.columns
     WHERE data_type = 'VARCHAR' AND table_name NOT LIKE 'generated%'`,
  )
  for (const { t, c } of columns)
    questions.push(
      `SELECT count(DISTINCT "${c}") AS shown FROM "${t}"`,
      `SELECT DISTINCT "${c}" AS shown FROM "${t}" WHERE "${c}" IS NOT NULL ORDER BY "${c}"`,
    )
  const answers = {}
  for (const sql of questions) {
    // An error is not silent either.
    const { rows, warns } = await ask(sql).catch(() => ({ rows: [], warns: true }))
    answers[sql] = { values: rows.map((row) => String(row.shown)), warns }
  }
  process.stdout.write(JSON.stringify(answers))
} finally {
  await node.stop('the lab is over')
}
