/** `npm run lab -- differential`: docs/LAB.md describes the method. */
import { mkdtempSync, rmSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Cluster } from './cluster.ts'
import { FORMS } from './forms.ts'
import { KNOWN_GAPS } from './known-gaps.ts'

const usage = `npm run lab -- differential [flags]

  --seeds N          number of seeds (default 20)
  --from S           first seed (default 1)
  --seed S           only this seed
  --form FORM        answers, faults or transactions (default all)
  --without A,B      leave out these features (default: those of known-gaps.ts)
  --checkout FOLDER  run the nodes of another built checkout
  --no-shrink        print failing programs as they were generated
`

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

function refuse(problem: string): never {
  process.stderr.write(`${problem}\n\n${usage}`)
  process.exit(2)
}

function wholeNumber(text: string): number {
  return /^[1-9]\d*$/.test(text) ? Number(text) : refuse(`${text} is no whole number above 0.`)
}

const { values: flags } = parseArgs({
  options: {
    seeds: { type: 'string', default: '20' },
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
    form: { type: 'string' },
    without: { type: 'string', default: Object.keys(KNOWN_GAPS).join() },
    checkout: { type: 'string' },
    'no-shrink': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
if (flags.help) {
  process.stdout.write(usage)
  process.exit(0)
}
const first = wholeNumber(flags.seed ?? flags.from)
const count = flags.seed === undefined ? wholeNumber(flags.seeds) : 1
const forms = Object.entries(FORMS).filter(([name]) => (flags.form ?? name) === name)
if (forms.length === 0) refuse(`There is no form ${flags.form}.`)
const leftOut = new Set(flags.without.split(','))

// Commands without --data-dir must not find these nodes. The path is short, as it holds sockets.
const runtimeFolder = mkdtempSync('/tmp/rb-')
process.env.XDG_RUNTIME_DIR = runtimeFolder
const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort())

const cluster = await Cluster.start(
  flags.checkout === undefined ? undefined : resolve(flags.checkout),
)
try {
  for (const [form, check] of forms) {
    const startMs = performance.now()
    const seedsByKind = new Map<string, number[]>()
    let seed = first
    for (; seed < first + count && !interrupt.signal.aborted; seed++) {
      const finding = await check(cluster, seed, { leftOut, shrinks: !flags['no-shrink'] })
      // Ctrl-C also ends the nodes, which is no finding.
      if (finding === null || interrupt.signal.aborted) continue
      print(`--form ${form} --seed ${seed}: ${finding.kind}\n${finding.report}\n`)
      seedsByKind.set(finding.kind, [...(seedsByKind.get(finding.kind) ?? []), seed])
      process.exitCode = 1
    }
    const failed = [...seedsByKind.values()].flat().length
    const seconds = Math.round((performance.now() - startMs) / 1000)
    print(`${form}: ${failed} of ${seed - first} seeds failed, in ${seconds} s`)
    for (const [kind, seeds] of seedsByKind) print(`  ${kind}: ${seeds.join(', ')}`)
  }
  if (interrupt.signal.aborted) process.exitCode = 130
} finally {
  await cluster.stop()
  rmSync(runtimeFolder, { recursive: true, force: true })
}
