/** A running node begins and stops following. */
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { MeshNode } from '../../../../src/index.ts'
import { askLocal, CopyMesh } from '../../../support/copies.ts'

let mesh: CopyMesh
let two: MeshNode
const startSource = (copies: 'all' | 'none'): Promise<MeshNode> =>
  mesh.start('one', { databases: { shop: mesh.at('shop') }, peers: { copies } })
const problem = (): string | undefined => two.status().databases[0]?.problem?.reason
const WAIT = { timeout: 45_000, interval: 50 }

beforeAll(async () => {
  mesh = await CopyMesh.create()
  await mkdir(mesh.at('shop'))
  await writeFile(mesh.at('shop', 'items.csv'), 'n\n7\n')
  two = await mesh.start('two', {})
})
afterAll(() => mesh.remove())

/** A follower gives up waiting when a problem lasts, which on a busy machine any may. */
const follow = (reset = false): Promise<void> =>
  vi.waitFor(() => two.follow('shop', { reset }), WAIT)

it('names the rule that forbids it, and goes on once it may', async () => {
  await startSource('none')
  await vi.waitFor(() => expect(two.follow('shop')).rejects.toThrow('peers.copies is none'), WAIT)
  await mesh.stop('one')
  const one = await startSource('all')
  await follow()
  expect(await askLocal(two, 'shop', 'FROM items')).toBe('7')
  await expect(one.follow('shop')).rejects.toThrow('cannot follow it')
  await expect(one.unfollow('shop')).rejects.toThrow('has files of its own')
  await expect(two.unfollow('../one')).rejects.toThrow('it takes a database name')
})

it('starts with a damaged record, and keeps the files until a reset', async () => {
  await mesh.stop('two')
  await writeFile(mesh.at('two', 'copies', 'shop', 'state.json'), '{')
  two = await mesh.start('two', { databases: { shop: { follow: true } } })
  await vi.waitFor(() => expect(problem()).toContain('state.json is damaged'), WAIT)
  await expect(two.unfollow('shop')).rejects.toThrow('state.json is damaged')
  await follow(true)
  expect(await askLocal(two, 'shop', 'FROM items')).toBe('7')
})

it('deletes the only copy only by force', async () => {
  await mesh.stop('one')
  await vi.waitFor(() => expect(two.members.list()[1]?.state).not.toBe('alive'), WAIT)
  await expect(two.unfollow('shop')).rejects.toThrow('may be the only copy')
  expect(await askLocal(two, 'shop', 'FROM items')).toBe('7')
  await two.unfollow('shop', { force: true })
  expect(existsSync(mesh.at('two', 'copies', 'shop'))).toBe(false)
  expect(two.status().databases).toEqual([])
})
