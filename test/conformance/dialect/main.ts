/** `npm run lab -- dialect`: compares the PostgreSQL port with a real PostgreSQL. */
import { readFile } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { runGenerated } from './generator/run.ts'
import type { Judge, Verdict } from './judge.ts'
import { describeVerdict, Tally } from './report.ts'
import { statementsOfLines, statementsOfScript } from './statement-files.ts'

const usage = `npm run lab -- dialect FILE... | --count N | --names PATTERN [flags]

Runs statements in PostgreSQL and at the port of a DuckDB database, and prints both answers where
they differ. FILE has one statement a line, unless --script is given.

  --script         each FILE is a script for psql, such as one of PostgreSQL's regression files
  --count N        run N generated expressions, queries, changes and migrations
  --names PATTERN  run the functions, operators and casts whose names match, with edge values
  --seed N         with --count: the seed of the first round (default 1)
  --show OUTCOMES  print these of equal, refused, warned, failed, silent and invalid
                   (default silent,failed)
`

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    script: { type: 'boolean', default: false },
    count: { type: 'string' },
    names: { type: 'string' },
    seed: { type: 'string', default: '1' },
    show: { type: 'string', default: 'silent,failed' },
    help: { type: 'boolean', default: false },
  },
})
if (flags.help || (positionals.length === 0 && (flags.count ?? flags.names) === undefined)) {
  process.stdout.write(usage)
  process.exit(flags.help ? 0 : 2)
}

const { withJudge, withPostgres } = await import('./servers.ts')
const { runSignatures } = await import('./signatures.ts')
const tally = new Tally()

function report(verdict: Verdict, seed?: number): void {
  tally.add(verdict)
  if (flags.show.split(',').includes(verdict.outcome))
    process.stdout.write(
      `${describeVerdict(verdict)}\n${seed === undefined ? '' : `  seed:       ${seed}\n`}`,
    )
}

async function runFile(judge: Judge, path: string): Promise<void> {
  const text = await readFile(path, 'utf8')
  for (const sql of (flags.script ? statementsOfScript : statementsOfLines)(text))
    report(await judge.run(sql))
}

await withPostgres(async (server) => {
  for (const file of positionals) await withJudge(server, (judge) => runFile(judge, file))
  const names = new RegExp(flags.names ?? '')
  if (flags.names !== undefined)
    await withJudge(server, (judge) => runSignatures(judge, names, (_, verdict) => report(verdict)))
  const options = { seed: Number(flags.seed), count: Number(flags.count ?? 0) }
  if (options.count > 0) await withJudge(server, (judge) => runGenerated(judge, options, report))
})
process.stdout.write(`${tally.toString()}\n`)
process.exitCode = tally.count('silent') > 0 ? 1 : 0
