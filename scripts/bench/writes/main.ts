/**
 * `npm run bench -- writes`: commits through a node of this checkout, in turns with a node of the
 * last release that did not look for conflicts. docs/PERFORMANCE.md has the method.
 */
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFlags } from '../../flags.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { createMeshKey } from '../../lab/programs.ts'
import { withOtherBuild } from '../other-build.ts'
import {
  concurrentCommits,
  millionRowUpdate,
  oneRowCommits,
  type Result,
  SCHEMA,
} from './measures.ts'
import { ServedBuild } from './served-build.ts'

const RELEASE = '18325b4b'
const usage = `npm run bench -- writes [flags]

Compares commits through a node with those through a node of the release ${RELEASE}.

  --against CHECKOUT  a built checkout to compare with; default: the release, built from git history
  --short             few turns, only to see that the bench works
  --check             exit with 1 if a one-row commit misses its target
  --json              print the results as JSON`

const { values } = readFlags(usage, {
  options: {
    against: { type: 'string' },
    short: { type: 'boolean', default: false },
    check: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
})

function isMissed({ release, current, ratioMax }: Result): boolean {
  return ratioMax !== null && !(current / release <= ratioMax)
}

function lineOf(result: Result): string {
  const { name, unit, release, current, ratioMax } = result
  const figure = (value: number): string =>
    `${value.toFixed(unit === 'ms' ? 2 : 0)} ${unit}`.padStart(16)
  const target = ratioMax === null ? '' : `  ${isMissed(result) ? 'MISSED' : 'met'}: ${ratioMax} ×`
  return `${name.padEnd(56)}${figure(release)}${figure(current)}  ${(current / release).toFixed(2)} ×${target}\n`
}

async function measure(against: string): Promise<Result[]> {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-writes-')))
  createMeshKey(folder)
  const builds = [
    await ServedBuild.create(folder, 0, against),
    await ServedBuild.create(folder, 1, CHECKOUT),
  ] as const
  const measures = [
    oneRowCommits(builds, { turns: values.short ? 20 : 500, withinMs: 4_000 }),
    millionRowUpdate(builds, { turns: values.short ? 1 : 6, withinMs: 10_000 }),
    concurrentCommits(builds, values.short ? 1 : 3, values.short ? 300 : 1_000),
  ]
  const results: Result[] = []
  try {
    await Promise.all(builds.map((build) => build.start(SCHEMA)))
    if (!values.json) process.stdout.write(`${'release'.padStart(72)}${'current'.padStart(16)}\n`)
    for (const each of measures)
      for await (const result of each) {
        results.push(result)
        if (!values.json) process.stdout.write(lineOf(result))
      }
    return results
  } finally {
    await Promise.all(builds.map((build) => build.stop()))
    await rm(folder, { recursive: true, maxRetries: 10 })
  }
}

const results = await withOtherBuild(values.against ?? RELEASE, measure)
if (values.json) process.stdout.write(`${JSON.stringify(results)}\n`)
if (values.check && results.some(isMissed)) process.exitCode = 1
