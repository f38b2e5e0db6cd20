/** Lets promtool judge the shipped rules on made-up metrics: who is paged, and how often. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'

const run = promisify(execFile)
const rulesFile = fileURLToPath(new URL('../../docs/deploy/prometheus-rules.yml', import.meta.url))
const isAvailable = await run('promtool', ['--version']).then(
  () => true,
  () => false,
)
if (!isAvailable)
  process.stderr.write('SKIPPED: promtool is not installed, so the rules were not tested\n')

const up = (instance: string, values: string): [string, string] => [
  `up{job="reedbase-mesh",instance="${instance}"}`,
  values,
]
const of = (metric: string, instance: string, values: string, labels = ''): [string, string] => [
  `reedbase_${metric}{job="reedbase-mesh",instance="${instance}"${labels}}`,
  values,
]

describe.skipIf(!isAvailable)('the rules for Prometheus', () => {
  let folder: string
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-rules-'))
  })
  afterAll(async () => {
    await rm(folder, { recursive: true, force: true })
  })

  /** `alert`: the labels of each alert that fires after `minutes`. */
  async function expectAlerts(
    series: ReadonlyArray<readonly [string, string]>,
    minutes: number,
    alerts: Readonly<Record<string, ReadonlyArray<Readonly<Record<string, string>>>>>,
  ): Promise<void> {
    const file = join(folder, 'test.yml')
    const content = {
      rule_files: [rulesFile],
      evaluation_interval: '15s',
      tests: [
        {
          interval: '15s',
          input_series: series.map(([name, values]) => ({ series: name, values })),
          promql_expr_test: Object.entries(alerts).map(([alertname, labels]) => ({
            expr: `sum without (severity, rule) (ALERTS{alertname="${alertname}",alertstate="firing"})`,
            eval_time: `${minutes}m`,
            exp_samples: labels.map((expected) => ({
              labels: `{${Object.entries({ alertname, alertstate: 'firing', ...expected })
                .map(([name, value]) => `${name}="${value}"`)
                .join(',')}}`,
              value: 1,
            })),
          })),
        },
      ],
    }
    await writeFile(file, stringify(content))
    const outcome = await run('promtool', ['test', 'rules', file]).catch(
      (error: unknown) => error as { readonly stdout: string; readonly stderr: string },
    )
    expect(outcome.stdout + outcome.stderr).toContain('SUCCESS')
  }

  it('page for a measured load, and for none of a fire drill', async () => {
    const job = 'reedbase-mesh'
    await expectAlerts(
      [
        // a: a drill. b: a drill on a busy node. c: busy.
        ...['a', 'b'].map((node) => of('drill_active', node, '1x60')),
        of('drill_active', 'c', '0x60'),
        ...['a', 'b', 'c'].map((node) => of('cpu_ratio', node, '0.95x60')),
        ...['a', 'b', 'c'].map((node) => of('memory_ratio', node, '0.97x60')),
        of('measured_cpu_ratio', 'a', '0.1x60'),
        of('measured_memory_ratio', 'a', '0.1x60'),
        ...['b', 'c'].map((node) => of('measured_cpu_ratio', node, '0.95x60')),
        ...['b', 'c'].map((node) => of('measured_memory_ratio', node, '0.97x60')),
      ],
      8,
      {
        ReedbaseCpuHigh: [
          { job, instance: 'b' },
          { job, instance: 'c' },
        ],
        ReedbaseMemoryHigh: [
          { job, instance: 'b' },
          { job, instance: 'c' },
        ],
      },
    )
  })

  it('page once for a dead node, however many members see it', async () => {
    const firing = (rule: string, subject: string): string =>
      `,rule="${rule}",severity="critical",node="n2",subject="${subject}",drill="false"`
    await expectAlerts(
      [
        up('a', '1x60'),
        up('b', '1x60'),
        up('c', '1 1 0x58'),
        up('alone', '1 1 0x58'),
        of('info', 'a', '1x60', ',node="n0"'),
        of('info', 'b', '1x60', ',node="n1"'),
        of('info', 'c', '1 1 stale', ',node="n2"'),
        of('info', 'alone', '1 1 stale', ',node="other"'),
        ...['a', 'b'].flatMap((node) => [
          of('alert_active', node, '_ _ 1x58', firing('memberFailed', 'n2')),
          of('alert_active', node, '_ _ 1x58', firing('noReadyCopy', 'only')),
        ]),
      ],
      5,
      {
        ReedbaseNodeDown: [{ job: 'reedbase-mesh', instance: 'alone' }],
        ReedbaseMemberFailed: [{ job: 'reedbase-mesh', node: 'n2', subject: 'n2', drill: 'false' }],
        ReedbaseNoReadyCopy: [
          { job: 'reedbase-mesh', node: 'n2', subject: 'only', drill: 'false' },
        ],
      },
    )
  })

  it('page once when no node has a leader, or none reaches etcd', async () => {
    const job = 'reedbase-mesh'
    const expected = { ReedbaseNoLeader: [{ job }] }
    const [one, two] = ['a', 'b'] as const
    for (const metric of ['coordination_has_leader', 'coordination_etcd_up']) {
      await expectAlerts([of(metric, one, '0x60'), of(metric, two, '0x60')], 5, expected)
      await expectAlerts([of(metric, one, '0x60'), of(metric, two, '1x60')], 5, {
        ReedbaseNoLeader: [],
      })
    }
  })

  it('page for no alert that only a fire drill causes', async () => {
    const drill = ',rule="clock",severity="warning",node="a",subject="",drill="true"'
    await expectAlerts([of('alert_active', 'a', '1x60', drill)], 5, { ReedbaseClockSkew: [] })
  })
})
