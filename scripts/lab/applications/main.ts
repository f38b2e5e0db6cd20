/**
 * `npm run lab -- applications`: real applications, each as two instances at two nodes, in front of
 * an overloaded primary and its replicas. docs/LAB.md has the rules.
 */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { enterFolder } from '../postgres/folder.ts'
import type { Application } from './application.ts'
import { drawResults, MOVED_PERCENT_MIN, violationsOf } from './judge.ts'
import { MediaWiki } from './mediawiki.ts'
import { type Running, runPhases } from './phases.ts'
import { PostGraphile } from './postgraphile.ts'
import { Redmine } from './redmine.ts'
import { Site } from './site.ts'
import { Sysbench } from './sysbench.ts'

const FULL_MS = 12_000
const SHORT_MS = 4000

const usage = `npm run lab -- applications [flags]

Runs Redmine, MediaWiki, PostGraphile and sysbench, each as two instances at two nodes, on an overloaded PostgreSQL primary and two replicas. At least ${MOVED_PERCENT_MIN} % of each one's reads must run on replicas, also after a promotion, and no instance may miss a write. Installs what is missing, which needs root for Debian's packages.

  --only NAME        redmine, mediawiki, postgraphile or sysbench
  --tunnels          reach the servers through their nodes, not by direct connections
  --short            measure each share for ${SHORT_MS / 1000} s instead of ${FULL_MS / 1000} s
  --statements       print how often each statement ran at the primary and at the replicas
  --checkout FOLDER  run the nodes of another built checkout
  --logs FOLDER      keep the logs of nodes, servers and applications
  --check            end with code 1 on a violation
  --json             print the report as JSON`

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      only: { type: 'string' },
      checkout: { type: 'string' },
      logs: { type: 'string' },
      tunnels: { type: 'boolean', default: false },
      short: { type: 'boolean', default: false },
      statements: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const applications = choose(values.only)
  const [checkout, logFolder] = [values.checkout, values.logs].map((path) => path && resolve(path))
  if (checkout !== undefined && !existsSync(join(checkout, 'dist')))
    throw new LabError(`${checkout} has no folder dist: run npm ci there`)
  if (postgresBin === null) throw new LabError('PostgreSQL is missing; apt-get install postgresql')
  for (const application of applications) await application.install()

  enterFolder()
  process.stderr.write('starting the servers and nodes\n')
  const site = await Site.create()
  try {
    await site.start(applications, { usesTunnels: values.tunnels, checkout })
    const results = await runPhases(site, await startInstances(site, applications), {
      forMs: values.short ? SHORT_MS : FULL_MS,
      printsStatements: values.statements,
    })
    const violations = [
      ...results.flatMap(violationsOf),
      ...site.endedNodes.map((name) => `the node ${name} ended`),
    ]
    const lines = values.json
      ? [JSON.stringify({ results, violations })]
      : [drawResults(results), ...violations.map((violation) => `VIOLATION: ${violation}`)]
    process.stdout.write(`${lines.join('\n')}\n`)
    return values.check && violations.length > 0 ? 1 : 0
  } finally {
    if (logFolder !== undefined) await site.keepLogs(logFolder)
    await site.remove()
  }
}

function choose(only: string | undefined): Application[] {
  const all = [new Redmine(), new MediaWiki(), new PostGraphile(), new Sysbench()]
  const chosen = all.filter(({ name }) => name === (only ?? name))
  if (chosen.length > 0) return chosen
  const names = all.map(({ name }) => name).join(', ')
  throw new LabError(`there is no application ${only}; choose one of ${names}`)
}

async function startInstances(
  site: Site,
  applications: readonly Application[],
): Promise<Running[]> {
  const [first, second] = site.ports as [number, number]
  const running: Running[] = []
  for (const application of applications) {
    process.stderr.write(`starting ${application.name}\n`)
    const instances = await Promise.all([application.start(first), application.start(second)])
    running.push({ application, instances })
  }
  return running
}
