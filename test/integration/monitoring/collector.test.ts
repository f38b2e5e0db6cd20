/** The log of a node whose collector does not take its spans. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { openOtlp } from '../../../src/monitoring/traces/open-telemetry.ts'
import { createRecordingLog } from '../../support/log.ts'

it.each([
  [401, 'no\u001b key', /^warn lost 2 spans .* \(HTTP status 401: no key\)/],
  [429, '', /^warn lost 2 spans .* \(HTTP status 429\)/],
  [
    200,
    '{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}',
    /^warn lost 1 span .* \(too old\)/,
  ],
  [200, '{"partialSuccess":{}}', /^$/],
])('reports what status %i with %j has lost', async (status, body, line) => {
  const server = createServer((request, response) => {
    request.resume()
    response.writeHead(status, { 'retry-after': '60' }).end(body)
  }).listen(0, '127.0.0.1')
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  await once(server, 'listening')
  const log = createRecordingLog()
  const source = await openOtlp({
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/traces?key=secret`,
    sampleRatio: 1,
    node: { name: 'n1', cluster: 'c' },
    log,
  })
  for (const name of ['route', 'engine']) source.tracer.startSpan(name).end()
  await source.stop()
  await expect.poll(() => log.lines.join('\n'), { timeout: 30_000 }).toMatch(line)
  expect(log.lines.join()).not.toContain('secret')
})
