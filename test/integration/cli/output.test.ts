/**
 * What real rdb processes do when their output cannot be written: /dev/full stands for a full disk.
 */
import { spawn } from 'node:child_process'
import { open } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import type { NodeStatusView } from '../../../src/node/status-view.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { hasDevFull } from '../../support/system.ts'

const rdbPath = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))
const lost =
  'error: cannot write the output: ENOSPC: no space left on device, write (ERR_OUTPUT)\nnext: Free some space, '

let mesh: TestMesh
let node: NodeProcess

beforeAll(async () => {
  mesh = await TestMesh.create()
  node = await mesh.start('local1')
  await node.ready()
  // Pin the load: a busy machine would add an overload warning.
  await node.drill(5, 5)
})
afterAll(() => mesh.stop())

/** Runs the command through a shell, with a redirection as a user would write it. */
async function shell(
  command: string,
): Promise<{ readonly code: number | null; readonly stderr: string }> {
  const child = spawn(
    'bash',
    ['-c', `rdb() { '${process.execPath}' '${rdbPath}' "$@"; }\n${command}`],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, NO_COLOR: '1', REEDBASE_DATA_DIR: node.dataDir },
    },
  )
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  child.stdout.resume()
  return await new Promise((resolve, reject) =>
    child.once('error', reject).once('close', (code) => resolve({ code, stderr })),
  )
}

describe('an output that cannot be written', () => {
  it
    .runIf(hasDevFull)
    .each([
      'db:query numbers "SELECT n FROM primes" --format csv',
      'db:query numbers "SELECT n FROM primes" --format arrow',
      'members',
      'version',
    ])('fails rdb %s', async (command) => {
    const { code, stderr } = await shell(`rdb ${command} > /dev/full`)
    expect(stderr).toContain(lost)
    expect(code).toBe(1)
  })

  it('fails the command when only the first part fits', async () => {
    // The limit ends the process by a signal, at the second write of what the first left over.
    const { code } = await shell(
      `ulimit -c 0; ulimit -f 1; rdb db:query numbers "SELECT repeat('x', 3000)" --format csv > '${mesh.folder}/short.csv'`,
    )
    expect(code).not.toBe(0)
  })

  it('does not fail the command when its reader has closed the pipe', async () => {
    const { code, stderr } = await shell(
      'set -o pipefail; rdb db:query numbers "SELECT repeat(\'x\', 1000) FROM range(5000)" --format csv | head -n 1',
    )
    expect([code, stderr]).toEqual([0, ''])
  })

  it.runIf(hasDevFull)('leaves the result intact when only stderr cannot be written', async () => {
    const { code } = await shell(
      'rdb db:query numbers "SELECT n FROM primes" --verbose --format csv 2> /dev/full | grep -q 4',
    )
    expect(code).toBe(0)
  })
})

describe.runIf(hasDevFull)('a log that cannot be written', () => {
  it.each(['json', 'pretty'])('does not end the node (%s)', async (format) => {
    const full = await open('/dev/full', 'w')
    const child = spawn(
      process.execPath,
      [
        rdbPath,
        'start',
        '--name',
        'mute',
        '--data-dir',
        `${mesh.folder}/mute-${format}`,
        '--listen',
        '127.0.0.1:0',
        '--log-format',
        format,
      ],
      { stdio: ['ignore', full.fd, 'pipe'] },
    )
    await full.close()
    let stderr = ''
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr += text
    })
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve))
    try {
      const status = await until('the node to answer', async () => {
        if (child.exitCode !== null) throw new Error(`it ended with ${child.exitCode}: ${stderr}`)
        const answer = await callControlOnce(
          { dataDir: `${mesh.folder}/mute-${format}` },
          { method: 'status' },
        ).catch(() => null)
        const { state } = (answer ?? {}) as Partial<NodeStatusView>
        return state === 'alive' ? (answer as NodeStatusView) : null
      })
      expect(status.name).toBe('mute')
      child.kill('SIGTERM')
      expect(await ended).toBe(0)
    } finally {
      child.kill('SIGKILL')
      await ended
    }
  })
})
