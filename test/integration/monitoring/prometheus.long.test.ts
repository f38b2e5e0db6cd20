/**
 * A real Prometheus scrapes two nodes. Each expression of the Grafana dashboard and of the guide
 * then has values, and Prometheus accepts each shipped rule.
 */
import { spawn, spawnSync } from 'node:child_process'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { freePort } from '../../support/processes/free-port.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'

const isInstalled = spawnSync('prometheus', ['--version']).error === undefined
if (!isInstalled) process.stderr.write('SKIPPED: prometheus is not installed\n')

interface Panel {
  readonly id: number
  readonly title: string
  readonly gridPos: {
    readonly x: number
    readonly y: number
    readonly w: number
    readonly h: number
  }
  readonly targets: ReadonlyArray<{ readonly refId: string; readonly expr: string }>
}
interface Dashboard {
  readonly panels: readonly Panel[]
  readonly annotations: { readonly list: ReadonlyArray<{ readonly expr: string }> }
}

const dashboard = JSON.parse(
  await readFile('docs/deploy/grafana-dashboard.json', 'utf8'),
) as Dashboard
const guide = await readFile('docs/guides/monitoring.md', 'utf8')
const questions = guide.slice(
  guide.indexOf('### Questions to ask first'),
  guide.indexOf('## Alerts'),
)
const rules = (
  parse(await readFile('docs/deploy/prometheus-rules.yml', 'utf8')) as {
    readonly groups: ReadonlyArray<{
      readonly rules: ReadonlyArray<{ readonly alert: string; readonly expr: string }>
    }>
  }
).groups.flatMap((group) => group.rules)

describe('the Grafana dashboard', () => {
  it('has panels with their own position, number and targets', () => {
    const places = dashboard.panels.flatMap(({ gridPos: { x, y, w, h } }) =>
      Array.from({ length: w * h }, (_, at) => `${x + (at % w)},${y + Math.floor(at / w)}`),
    )
    expect(new Set(places).size).toBe(places.length)
    expect(dashboard.panels.every(({ gridPos: { x, w } }) => x + w <= 24)).toBe(true)
    expect(new Set(dashboard.panels.map(({ id }) => id)).size).toBe(dashboard.panels.length)
  })
})

describe.skipIf(!isInstalled)('with a real Prometheus', () => {
  let mesh: TestMesh
  let url: string
  const stops: Array<() => Promise<unknown>> = []

  async function query(expr: string): Promise<readonly unknown[]> {
    const answer = await fetch(
      `${url}/api/v1/query?${new URLSearchParams({ query: expr }).toString()}`,
    )
    const { status, error, data } = (await answer.json()) as {
      readonly status: string
      readonly error?: string
      readonly data?: { readonly result: readonly unknown[] }
    }
    if (status !== 'success') throw new Error(`${expr}: ${error ?? ''}`)
    return data?.result ?? []
  }

  const hasSeries = async (expr: string): Promise<void> => {
    await until(`values of ${expr}`, async () => (await query(expr)).length > 0, 15_000)
  }

  beforeAll(async () => {
    mesh = await TestMesh.create()
    // An alert that fires, and a drill, so that the dashboard has something to show.
    const args = ['--http-listen', 'auto', '--alert', 'cpu=0,for=0s']
    const nodes = await mesh.startAll(['one', 'two'], { args })
    await nodes[0]!.drill(50)
    const targets = await Promise.all(
      nodes.map(
        async (node) =>
          new URL(await until('the address', async () => (await node.status()).http)).host,
      ),
    )
    for (const sql of ['SELECT 1', 'SELECT missing'])
      await nodes[0]!.rdb(['db:query', 'numbers', sql])
    const folder = join(mesh.folder, 'prometheus')
    await mkdir(folder)
    await writeFile(
      join(folder, 'prometheus.yml'),
      stringify({
        global: { scrape_interval: '1s' },
        scrape_configs: [{ job_name: 'reedbase-mesh', static_configs: [{ targets }] }],
      }),
    )
    const port = await freePort()
    url = `http://127.0.0.1:${port}`
    const child = spawn(
      'prometheus',
      [
        `--config.file=${join(folder, 'prometheus.yml')}`,
        `--storage.tsdb.path=${join(folder, 'data')}`,
        `--web.listen-address=127.0.0.1:${port}`,
      ],
      { stdio: 'ignore' },
    )
    const ended = new Promise((resolve) => child.once('exit', resolve))
    stops.push(async () => {
      child.kill('SIGKILL')
      await ended
    })
    await until('Prometheus to scrape both nodes', async () =>
      query('up == 1').then(
        (series) => series.length === 2,
        () => false,
      ),
    )
    // Errors count from the first one, and rates need a later one.
    await until(
      'the first errors',
      async () => (await query('reedbase_database_queries_total{outcome="error"}')).length > 0,
    )
    await nodes[0]!.rdb(['db:query', 'numbers', 'SELECT missing'])
  })

  afterAll(async () => {
    for (const stop of stops) await stop()
    await mesh.stop()
  })

  it.each([
    ...dashboard.panels.flatMap(({ title, targets }) =>
      targets.map(({ refId, expr }) => [`${title} ${refId}`, expr] as const),
    ),
    ...dashboard.annotations.list.map(({ expr }) => ['the annotation', expr] as const),
  ])('the dashboard shows %s', async (_title, expr) => {
    await hasSeries(expr.replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m'))
  })

  const formulas = [...questions.matchAll(/^\| ([^|]+?) +\| `(.+?)` +\|$/gm)].map(
    ([, question = '', expr = '']) => [question, expr] as const,
  )
  it('the guide asks questions', () => {
    expect(formulas.length).toBeGreaterThan(8)
  })
  // A healthy mesh has no series above 0.
  it.each(formulas)('the guide answers: %s', async (_question, expr) => {
    await hasSeries(expr.replace(/ > 0$/, ''))
  })

  it.each(rules.map(({ alert, expr }) => [alert, expr] as const))(
    'the rule %s is evaluated',
    async (_alert, expr) => {
      await expect(query(expr)).resolves.toBeInstanceOf(Array)
    },
  )
})
