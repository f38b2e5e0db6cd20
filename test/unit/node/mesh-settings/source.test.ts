import { expect, it } from 'vitest'
import { type EtcdTarget, readEtcdUrl } from '../../../../src/coordination/etcd/target.ts'
import { settingsSource, type SourceDeps } from '../../../../src/node/mesh-settings/source.ts'

function sourceOf(url: string | null, cluster = 'shop', replaced: readonly string[] = []) {
  const coordination = url === null ? 'on' : (readEtcdUrl(url, '/') as EtcdTarget)
  const group = { id: 'own', replaced, voters: [], voterId: null }
  const parts: SourceDeps = {
    options: { cluster, coordination },
    coordination: { group: { belonging: { group } } },
  }
  return settingsSource(parts)!
}

it('continues a group that an operator has replaced, but no other', () => {
  const { continues } = sourceOf(null, 'shop', ['older', 'lost'])
  expect(['own', 'lost', 'stranger'].map(continues)).toEqual([true, true, false])
})

it('continues the same etcd after some of its servers have changed', () => {
  const { continues } = sourceOf('etcd://etcd2,etcd3,etcd4')
  const earlier = [
    sourceOf('etcd://etcd1,etcd2,etcd3'),
    sourceOf('etcd://etcd3'),
    sourceOf('etcd://etcd1'),
    sourceOf('etcd://etcd2,etcd3,etcd4', 'other'),
    sourceOf(null),
  ]
  expect(earlier.map(({ id }) => continues(id))).toEqual([true, true, false, false, false])
})
