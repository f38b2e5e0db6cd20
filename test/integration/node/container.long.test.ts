/** Runs a node where the system offers as little as a container on a laptop may. */
import { spawnSync } from 'node:child_process'
import { readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../servers/loopback-certificate.ts'

/** No /proc or /sys, a new host name, and a data folder without sockets, hard links or modes. */
const SANDBOX = `
const fs = require('node:fs'), os = require('node:os')
const refuse = () => { throw Object.assign(new Error('refused'), { code: 'EPERM' }) }
const isShared = (path) => String(path).includes('/.reedbase/')
const { readFileSync, promises: { chmod, open } } = fs
fs.readFileSync = (path, ...rest) => /^.(proc|sys)/.test(path) ? refuse() : readFileSync(path, ...rest)
fs.promises.chmod = async (path, mode) => isShared(path) ? refuse() : chmod(path, mode)
fs.promises.open = (path, flags, mode) => open(path, flags, isShared(path) ? 0o777 : mode)
fs.promises.link = os.cpus = os.userInfo = os.networkInterfaces = refuse
os.hostname = () => 'container' + process.pid
if (require('node:worker_threads').isMainThread) process.umask(0o022)
require('node:module').syncBuiltinESMExports()
`

let mesh: TestMesh
beforeEach(async () => {
  mesh = await TestMesh.create()
})
afterEach(async () => {
  vi.unstubAllEnvs()
  await mesh.stop()
})

async function privateFile(name: string, text: string): Promise<string> {
  await writeFile(join(mesh.folder, name), text, { mode: 0o600 })
  return join(mesh.folder, name)
}

/** Runs the health check of the image, and returns its exit status. */
async function checkHealth(dataDir: string): Promise<number | null> {
  const image = await readFile('docs/deploy/Containerfile', 'utf8')
  const [program = '', ...args] = JSON.parse(
    /^HEALTHCHECK .* CMD (.*)$/m.exec(image)?.[1] ?? '',
  ) as string[]
  const PATH = `${mesh.folder}:${dirname(process.execPath)}:/bin`
  return spawnSync(program, args, { env: { ...process.env, PATH, REEDBASE_DATA_DIR: dataDir } })
    .status
}

it('starts, passes the health check with TLS, and starts again after a crash', async () => {
  await symlink(resolve('bin/rdb.js'), join(mesh.folder, 'rdb'))
  vi.stubEnv('NODE_OPTIONS', `--require ${await privateFile('sandbox.cjs', SANDBOX)}`)
  vi.stubEnv('XDG_STATE_HOME', mesh.folder)
  const args = [
    ...['--listen', '0.0.0.0:0', '--http-listen', '0.0.0.0:0', '--postgres-listen', 'off'],
    ...['--http-tls-cert', await privateFile('cert', CERTIFICATE)],
    ...['--http-tls-key', await privateFile('cert-key', CERTIFICATE_KEY)],
    ...['--http-token-file', await privateFile('token', '0123456789abcdef'.repeat(4))],
  ]
  const start = async (): Promise<NodeProcess> => {
    const node = await mesh.start('boxed', { args })
    expect(dirname((await node.ready()).socketPath)).not.toBe(node.dataDir)
    await until('HTTPS', async () => (await node.logOfThisLife()).includes('Serving HTTP on https'))
    return node
  }

  const first = await start()
  expect(await checkHealth(first.dataDir)).toBe(0)
  first.child.kill('SIGKILL')
  await first.exited
  expect(await checkHealth(first.dataDir)).toBe(1)

  const second = await start()
  expect(
    await second.rdb(['db:query', 'numbers', 'SELECT max(prime) p FROM primes', '--format', 'csv']),
  ).toMatchObject({ stdout: 'p\n7\n' })
  expect(await second.logOfThisLife()).toMatch(/ignores file modes.*hides its CPU/s)
  const names = await readdir(mesh.folder, { recursive: true })
  expect(names.filter((name) => name.includes('.reedbase/lock.'))).toHaveLength(1)
  expect(names.filter((name) => name.includes('@container'))).toHaveLength(1)
  expect((await second.rdb(['start'])).stderr).toContain('ERR_DATA_DIR_LOCKED')
})
