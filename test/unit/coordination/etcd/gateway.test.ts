/** Checks how calls react to answers that differ among the versions of etcd. */
import { describe, expect, it } from 'vitest'
import { EtcdGateway } from '../../../../src/coordination/etcd/gateway.ts'
import type { EtcdAnswer, EtcdHttp, EtcdPost } from '../../../../src/coordination/etcd/http.ts'
import { type EtcdTarget, readEtcdUrl } from '../../../../src/coordination/etcd/target.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog as log } from '../../../support/log.ts'

const { signal } = new AbortController()
const answer = (body: object, status = 200): EtcdAnswer => ({ status, text: JSON.stringify(body) })

function gatewayOf(url: string, serve: (post: EtcdPost) => EtcdAnswer): EtcdGateway {
  const http = { post: (post: EtcdPost) => Promise.resolve(serve(post)) } as unknown as EtcdHttp
  const target = readEtcdUrl(url, '/') as EtcdTarget
  return new EtcdGateway({ target, http, clock: new VirtualClock(), log })
}

describe('a renewal with an expired token', () => {
  const message = 'etcdserver: invalid auth token'
  it.each([
    ['etcd 3.6', answer({ error: { code: 16, message } }, 401)],
    ['earlier versions', answer({ error: { grpc_code: 16, http_code: 401, message } }, 401)],
    ['a stream that has begun', answer({ error: { code: 16, message } })],
  ])('logs in again at the refusal of %s', async (_, refusal) => {
    let logins = 0
    const gateway = gatewayOf('etcd://ann:secret@etcd1', ({ path, headers }) => {
      if (path === 'auth/authenticate') return answer({ token: `token${++logins}` })
      return headers.authorization === 'token2' ? answer({ result: { TTL: '3' } }) : refusal
    })
    expect(await gateway.call('lease/keepalive', {}, signal)).toEqual({
      results: [{ result: { TTL: '3' } }],
      isRepeated: false,
    })
  })
})

describe.each([
  ['3.6', 9],
  ['3.5', 14],
])('a learner of etcd %s', (_, code) => {
  const refusal = { code, message: 'etcdserver: rpc not supported for learner' }
  it.each([
    ['a transaction', '', 'kv/txn', refusal],
    ['a renewal', '', 'lease/keepalive', { error: refusal }],
    ['the login', 'ann:secret@', 'kv/txn', refusal],
  ])('is passed over at %s', async (_what, login, path, body) => {
    let learner: string | undefined
    const gateway = gatewayOf(`etcd://${login}etcd1,etcd2`, ({ host: { host }, headers }) => {
      learner ??= host
      return host === learner
        ? answer(body, 400)
        : answer({ token: 'a', as: headers.authorization })
    })
    const { results, isRepeated } = await gateway.call<{ as?: string }>(path, {}, signal)
    expect([results[0]?.as, isRepeated]).toEqual([login === '' ? undefined : 'a', false])
    expect(gateway.status.problem).toBeNull()
  })
})

it('learns from writes that etcd is full, if only root may list alarms', async () => {
  let isFull = true
  const gateway = gatewayOf('etcd://etcd1', ({ path }) => {
    if (path === 'maintenance/alarm') return answer({ code: 7, message: 'permission denied' }, 403)
    const message = 'etcdserver: mvcc: database space exceeded'
    return path === 'lease/grant' && isFull ? answer({ code: 8, message }, 429) : answer({})
  })
  await expect(gateway.call('lease/grant', {}, signal)).rejects.toThrow('space exceeded')
  await gateway.check('', signal)
  expect(gateway.status.problem).toContain('NOSPACE')
  isFull = false
  await gateway.call('lease/grant', {}, signal)
  expect(gateway.status.problem).toBeNull()
})
