/** Alerts at a real Alertmanager, where one is installed, and at real sockets. */
import { execFile, spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, describe, expect, it } from 'vitest'
import { systemClock } from '../../../src/base/time/system-clock.ts'
import type { AlertReceiver } from '../../../src/monitoring/alerts/receiver-option.ts'
import { Webhook } from '../../../src/monitoring/alerts/webhook.ts'
import type { AlertView } from '../../../src/monitoring/alerts/views.ts'
import { createRecordingLog } from '../../support/log.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'

const program = 'prometheus-alertmanager'
const isInstalled = await promisify(execFile)(program, ['--version']).then(
  () => true,
  () => false,
)
if (!isInstalled) process.stderr.write(`SKIPPED: ${program} is not installed\n`)

const closers: Array<() => Promise<unknown> | unknown> = []
afterEach(async () => {
  for (const close of closers.splice(0).toReversed()) await close()
})

const alertOf = (more: Partial<AlertView> = {}): AlertView => ({
  rule: 'memberFailed',
  severity: 'critical',
  subject: 'n2',
  node: 'n2',
  isDrill: false,
  state: 'firing',
  value: null,
  threshold: null,
  unit: '',
  summary: 'n2 has failed: "<&\\\n',
  sinceWallMs: Date.now() - 10_000,
  firedAtWallMs: Date.now(),
  resolvedAtWallMs: null,
  ...more,
})

function webhookOf(receiver: AlertReceiver, name = 'n1') {
  const log = createRecordingLog()
  const webhook = new Webhook({
    receiver,
    node: { peerId: name, name },
    cluster: 'default',
    clock: systemClock,
    log,
  })
  closers.push(() => {
    webhook.stop()
  })
  return { webhook, log }
}

describe.skipIf(!isInstalled)('Alertmanager', () => {
  it('merges the reports of two nodes, and ends the alert', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-alertmanager-'))
    closers.push(() => rm(folder, { recursive: true, force: true }))
    const config = join(folder, 'config.yml')
    await writeFile(config, 'route: { receiver: none }\nreceivers: [{ name: none }]\n')
    const port = await freePort()
    const child = spawn(
      program,
      [
        `--config.file=${config}`,
        `--storage.path=${folder}`,
        `--web.listen-address=127.0.0.1:${port}`,
        '--cluster.listen-address=',
      ],
      { stdio: 'ignore' },
    )
    const ended = new Promise((resolve) => child.once('exit', resolve))
    closers.push(async () => {
      child.kill('SIGKILL')
      await ended
    })
    const url = `http://127.0.0.1:${port}`
    await until('Alertmanager to answer', async () =>
      fetch(`${url}/-/ready`).then(
        ({ ok }) => ok,
        () => false,
      ),
    )
    const firing = async () =>
      (await (await fetch(`${url}/api/v2/alerts?active=true`)).json()) as ReadonlyArray<{
        readonly labels: Readonly<Record<string, string>>
        readonly annotations: Readonly<Record<string, string>>
      }>
    const [one, other] = ['n0', 'n1'].map((name) =>
      webhookOf({ format: 'alertmanager', url }, name),
    ) as [ReturnType<typeof webhookOf>, ReturnType<typeof webhookOf>]
    const alert = alertOf()
    one.webhook.send([alert])
    other.webhook.send([alert])
    await until('both to deliver', () =>
      [one, other].every(({ webhook }) => webhook.counters.delivered === 1),
    )
    expect(await firing()).toMatchObject([
      { labels: { subject: 'n2', rule: 'memberFailed' }, annotations: { summary: alert.summary } },
    ])
    other.webhook.send([{ ...alert, state: 'resolved', resolvedAtWallMs: Date.now() }])
    await until('the alert to end', async () => (await firing()).length === 0)
    expect([...one.log.lines, ...other.log.lines]).toEqual([])
  })
})

describe('several receivers', () => {
  it('do not wait for one that refuses or hangs', async () => {
    const server = createServer((request, response) => {
      if (request.url === '/hangs') return
      request.resume()
      response.statusCode = request.url === '/refuses' ? 404 : 202
      response.end(request.url === '/refuses' ? 'no_service' : '')
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    closers.push(() => {
      server.closeAllConnections()
      server.close()
    })
    const base = `127.0.0.1:${(server.address() as AddressInfo).port}`
    const hanging = webhookOf({ format: 'json', url: `http://${base}/hangs` })
    const refusing = webhookOf({ format: 'slack', url: `http://${base}/refuses` })
    const willing = webhookOf({ format: 'pagerduty', url: `http://key@${base}/v2/enqueue` })
    for (const { webhook } of [hanging, refusing, willing]) webhook.send([alertOf()])
    await until('the willing one to have it', () => willing.webhook.counters.delivered === 1)
    await until('the refusal', () => refusing.webhook.counters.dropped === 1)
    expect(refusing.log.lines).toEqual([
      `error slack at ${base} refused an alert (HTTP status 404: no_service); check its URL and key`,
    ])
    expect(hanging.webhook.waiting).toBe(1)
  })
})
