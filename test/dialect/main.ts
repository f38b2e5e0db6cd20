/** `node test/dialect/main.ts`: compares the PostgreSQL port with a real PostgreSQL. */
import { readFile } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import type { Verdict } from './judge.ts'
import { describeVerdict, Tally } from './report.ts'

const usage = `node test/dialect/main.ts FILE [flags]

Runs one statement a line in PostgreSQL and at the port of a DuckDB database, and prints both
answers where they differ.

  --show OUTCOMES  print these of equal, refused, warned, failed, silent and invalid
                   (default silent,failed)
`

// The node runs from its sources, whose generated codecs have namespaces.
if (process.features.typescript !== 'transform') {
  const flags = ['--experimental-transform-types', '--no-warnings']
  process.execve?.(process.execPath, [process.execPath, ...flags, ...process.argv.slice(1)])
}

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    show: { type: 'string', default: 'silent,failed' },
    help: { type: 'boolean', default: false },
  },
})
const [file] = positionals
if (flags.help || file === undefined) {
  process.stdout.write(usage)
  process.exit(flags.help ? 0 : 2)
}

const { withJudge, withPostgres } = await import('./servers.ts')
const tally = new Tally()

function report(verdict: Verdict): void {
  tally.add(verdict)
  if (flags.show.split(',').includes(verdict.outcome))
    process.stdout.write(`${describeVerdict(verdict)}\n`)
}

const lines = (await readFile(file, 'utf8')).split('\n').filter((line) => !/^\s*(--|$)/.test(line))
await withPostgres((server) =>
  withJudge(server, async (judge) => {
    for (const line of lines) report(await judge.run(line))
  }),
)
process.stdout.write(`${tally.toString()}\n`)
process.exitCode = tally.count('silent') > 0 ? 1 : 0
