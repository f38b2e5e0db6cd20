/**
 * Runs docs/examples against the built `dist`: each prints what its last lines say, and ends by
 * itself.
 */
import { spawn } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'
import { TestMesh } from '../support/processes/nodes.ts'

const folder = fileURLToPath(new URL('../../docs/examples', import.meta.url))
const names = await readdir(folder)
const stockPeer = 'libp2p-peer.ts'
const selfContained = names.filter((name) => name !== stockPeer)

async function run(
  name: string,
  args: readonly string[] = [],
): Promise<{ readonly code: number | null; readonly stdout: string; readonly stderr: string }> {
  // The program is TypeScript, whose types Node takes off; older ones say that this is
  // experimental.
  const child = spawn(
    process.execPath,
    ['--disable-warning=ExperimentalWarning', join(folder, name), ...args],
    { stdio: ['ignore', 'pipe', 'pipe'] },
  )
  const timer = setTimeout(() => child.kill('SIGKILL'), 45_000)
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const code = await new Promise<number | null>((resolve, reject) =>
    child.once('error', reject).once('close', resolve),
  )
  clearTimeout(timer)
  return { code, stdout, stderr }
}

describe('docs/examples', () => {
  it('are the ones that the library guide links to', async () => {
    const guide = await readFile(join(folder, '../guides/library.md'), 'utf8')
    expect(
      [
        ...new Set([...guide.matchAll(/\.\.\/examples\/([\w-]+\.ts)/g)].map(([, name]) => name)),
      ].toSorted(),
    ).toEqual(names.toSorted())
    expect(names).toHaveLength(5)
  })

  it.each(selfContained)('%s prints what it says, and ends', async (name) => {
    const [, promised = ''] =
      /\n\/\/ Prints:\n((?:\/\/ .*\n)+)$/.exec(await readFile(join(folder, name), 'utf8')) ?? []
    expect(promised).not.toBe('')
    expect(await run(name)).toEqual({
      code: 0,
      stdout: promised.replaceAll(/^\/\/ /gm, ''),
      stderr: '',
    })
  })
})

describe('the stock libp2p peer', () => {
  it('imports no code of this project', async () => {
    expect(await readFile(join(folder, stockPeer), 'utf8')).not.toMatch(/from '(\.|reedbase)/)
  })

  it('gets the format that it asks for, where the engine has chosen another', async () => {
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const node = await mesh.start('db1', { key: 'none', args: ['--load-interval', '200ms'] })
    const [seed = ''] = (await node.ready()).tcpMultiaddrs
    const sql = 'SELECT range::INTEGER AS n FROM range(5000)'
    const { stdout, ...end } = await run(stockPeer, [seed, 'numbers', sql])
    expect(end).toEqual({ code: 0, stderr: '' })
    expect(stdout).toContain('4998, 4999\n')
  })

  it.each(['none', 'shared'] as const)(
    'pings, queries and hears load, with key: %s',
    async (key) => {
      const mesh = await TestMesh.create()
      onTestFinished(() => mesh.stop())
      const node = await mesh.start('db1', { key, args: ['--load-interval', '200ms'] })
      const [seed = ''] = (await node.ready()).tcpMultiaddrs
      await node.drill(12, 34)
      const sql = `SELECT n::INTEGER AS n, nullif(prime, 3)::BIGINT AS prime, n / 2 AS half,
      nullif('é' || n, 'é1') AS text FROM primes ORDER BY n`
      const keyring = key === 'none' ? [] : [join(node.dataDir, 'keyring')]
      const { stdout, ...end } = await run(stockPeer, [seed, 'numbers', sql, ...keyring])
      expect(end).toEqual({ code: 0, stderr: '' })
      expect(stdout.trim().split('\n')).toEqual([
        expect.stringMatching(/^ping: \d+ ms$/),
        'n: 1, 2, 3, 4',
        'prime: 2, NULL, 5, 7',
        'half: 0.5, 1, 1.5, 2',
        'text: NULL, é2, é3, é4',
        'load: CPU 12%, memory 34%',
      ])
    },
  )
})
