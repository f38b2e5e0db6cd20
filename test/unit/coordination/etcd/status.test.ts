/** Checks what a node knows of an etcd that nobody uses, and what callers of a silent one get. */
import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { EtcdGateway } from '../../../../src/coordination/etcd/gateway.ts'
import type { EtcdAnswer, EtcdHttp, EtcdPost } from '../../../../src/coordination/etcd/http.ts'
import { type EtcdTarget, readEtcdUrl } from '../../../../src/coordination/etcd/target.ts'
import { EtcdWatch } from '../../../../src/coordination/etcd/watch.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

const refusal = { code: 7, message: 'permission denied' }

/** One server that answers, refuses connections, hangs, or denies access. */
class FakeServer {
  state: 'up' | 'down' | 'hanging' | 'denying' = 'up'
  readonly #watches = new Set<PassThrough>()

  async post({ signal }: EtcdPost): Promise<EtcdAnswer> {
    await this.#reach(signal)
    const isDenied = this.state === 'denying'
    const text = JSON.stringify(isDenied ? refusal : { header: { revision: '5' } })
    return { status: isDenied ? 403 : 200, text }
  }

  async open({ signal }: EtcdPost): Promise<IncomingMessage> {
    await this.#reach(signal)
    const response = Object.assign(new PassThrough(), { statusCode: 200 })
    response.write(JSON.stringify({ result: { header: { revision: '5' }, created: true } }))
    signal.addEventListener('abort', () => response.destroy(signal.reason as Error))
    this.#watches.add(response)
    return response as unknown as IncomingMessage
  }

  /** Ends the process, and with it the connections. */
  kill(): void {
    this.state = 'down'
    for (const watch of this.#watches) watch.destroy(new Error('aborted'))
  }

  async #reach(signal: AbortSignal): Promise<void> {
    if (this.state === 'down')
      throw Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
    if (this.state !== 'hanging') return
    await new Promise((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
    })
  }
}

let clock: VirtualClock
let server: FakeServer
let gateway: EtcdGateway
let watch: EtcdWatch
let gaps: number

beforeEach(async () => {
  clock = new VirtualClock()
  server = new FakeServer()
  gaps = 0
  const target = readEtcdUrl('etcd://etcd1', '/') as EtcdTarget
  gateway = new EtcdGateway({ target, http: server as unknown as EtcdHttp, clock, log: silentLog })
  watch = new EtcdWatch({
    gateway,
    prefix: '/reedbase/mesh/',
    clock,
    log: silentLog,
    onChange: () => undefined,
    onGap: () => gaps++,
  })
  await clock.pass(1_000)
})
afterEach(() => watch.stop())

describe('the status of an etcd that nobody calls', () => {
  it('shows within a second that the process has ended', async () => {
    expect(gateway.status).toEqual({ server: 'etcd1:2379', problem: null })
    server.kill()
    await settle()
    await clock.pass(1_000)
    expect(gateway.status.problem).toBe('etcd1:2379: connect ECONNREFUSED')
  })

  it('shows within ten seconds that the server hangs', async () => {
    await clock.pass(60_000)
    expect(gateway.status.problem).toBeNull()
    server.state = 'hanging'
    await clock.pass(10_000)
    expect(gateway.status.problem).toBe('etcd1:2379: no answer within 2000 ms')
  })

  it('shows that etcd denies access, which ends no connection', async () => {
    server.state = 'denying'
    await clock.pass(10_000)
    expect(gateway.status.problem).toContain('denies the node without a user access')
  })

  it('shows that it is back, and lets failed reads be repeated once', async () => {
    expect(gaps).toBe(1)
    server.kill()
    await clock.pass(60_000)
    server.state = 'up'
    await clock.pass(6_000)
    expect(gateway.status.problem).toBeNull()
    await clock.pass(60_000)
    expect(gaps).toBe(2)
  })
})

describe('a call whose time is over', () => {
  it.each([
    ['down', 'etcd does not answer: etcd1:2379: connect ECONNREFUSED'],
    ['hanging', 'etcd does not answer: etcd1:2379: no answer in time'],
  ] as const)('reports an etcd that is %s', async (state, message) => {
    server.state = state
    const caller = new AbortController()
    const call = gateway.call('kv/range', {}, caller.signal).catch((error: unknown) => error)
    await clock.pass(1_000)
    caller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
    await clock.pass(0)
    expect(await call).toMatchObject({ code: 'ERR_NO_COORDINATION', message })
  })

  it('leaves a server that hangs, so that the next call uses another one', async () => {
    const target = readEtcdUrl('etcd://etcd1,etcd2', '/') as EtcdTarget
    const http = server as unknown as EtcdHttp
    const several = new EtcdGateway({ target, http, clock, log: silentLog })
    const hanging = several.status.server
    server.state = 'hanging'
    const caller = new AbortController()
    const call = several.call('kv/range', {}, caller.signal).catch(() => undefined)
    await clock.pass(1_000)
    caller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
    await call
    expect(several.status.server).not.toBe(hanging)
  })

  it('ends with the reason of a caller that gives up', async () => {
    server.state = 'down'
    const caller = new AbortController()
    const call = gateway.call('kv/range', {}, caller.signal).catch((error: unknown) => error)
    await clock.pass(1_000)
    const reason = new Error('not needed')
    caller.abort(reason)
    await clock.pass(0)
    expect(await call).toBe(reason)
  })
})
