/** A running node keeps its build while its installation is removed or replaced. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import pg from 'pg'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import { collect } from '../../support/collect.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'

const repository = fileURLToPath(new URL('../../..', import.meta.url))
let mesh: TestMesh
let checkout: string

function install(build: string): void {
  fs.rmSync(checkout, { recursive: true, force: true })
  fs.mkdirSync(checkout)
  execFileSync('cp', ['-R', 'bin', 'dist', 'package.json', checkout], { cwd: repository })
  fs.symlinkSync(join(repository, 'node_modules'), join(checkout, 'node_modules'))
  fs.writeFileSync(join(checkout, 'dist/build.txt'), build)
}

beforeEach(async () => {
  mesh = await TestMesh.create()
  checkout = join(mesh.folder, 'installed')
  vi.stubEnv('XDG_STATE_HOME', join(mesh.folder, 'state'))
  install('aaaaaaaa')
})

afterEach(async () => {
  vi.unstubAllEnvs()
  await mesh.stop()
})

it('serves its first client and starts an engine without its installation, until a restart', async () => {
  const port = await freePort()
  const args = ['--postgres-listen', `127.0.0.1:${port}`]
  const node = await mesh.start('one', { checkout, args, databaseArgs: [] })
  await until('the port', async () => (await node.log()).includes('Serving PostgreSQL'))
  fs.rmSync(checkout, { recursive: true })

  expect(await node.rdb(['db:create', 'shop'])).toMatchObject({ code: 0 })
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'app', database: 'shop' })
  await client.connect()
  expect((await client.query('SELECT 7 / 2 AS n')).rows).toEqual([{ n: 3 }])
  await client.end()
  expect((await node.rdb(['restart'])).stderr).toContain('program does not run')

  for (const softwareBuild of ['bbbbbbbb', 'cccccccc']) {
    install(softwareBuild)
    expect(await node.rdb(['restart'])).toMatchObject({ code: 0 })
    expect(await node.members()).toMatchObject([{ record: { softwareBuild } }])
  }
  node.child.kill('SIGTERM')
  expect(await node.exited).toEqual({ code: 0, signal: null })
})

it('deletes the copy of a replaced installation when its last node stops', async () => {
  const store = join(mesh.folder, 'state/reedbase-mesh/builds')
  const nodes = [await mesh.start('one', { checkout }), await mesh.start('two', { checkout })]
  for (const node of nodes) await node.ready()
  install('bbbbbbbb')
  const copiesLeft: number[] = []
  for (const node of nodes) {
    node.child.kill('SIGTERM')
    await node.exited
    copiesLeft.push(fs.readdirSync(store).length)
  }
  expect(copiesLeft).toEqual([1, 0])
})

it('tells only doctor of indirect packages that the installation has brought', async () => {
  const file = join(checkout, 'dist/bundle/packages.json')
  const versions = JSON.parse(fs.readFileSync(file, 'utf8')) as object
  fs.writeFileSync(file, JSON.stringify({ ...versions, 'pg-protocol': ['0.0.1'] }))
  const rdb = (...args: string[]): string => {
    const line = [join(checkout, 'bin/rdb.js'), ...args, '--data-dir', join(mesh.folder, 'fresh')]
    const { stdout, stderr } = spawnSync(process.execPath, line, { encoding: 'utf8' })
    return stdout + stderr
  }
  const ports = ['--listen', '127.0.0.1:0', '--http-listen', 'off', '--postgres-listen', 'off']
  const shown = [rdb('start', '--background', ...ports), rdb('stop'), rdb('logs')].join('')
  expect(shown).toContain('stopped.')
  expect(shown).not.toContain('bundle')
  expect(rdb('doctor')).toMatch(/^ok +software +.* 1 indirect dependency/m)
})

it('keeps the build in the data folder if the user has no folder for it', async () => {
  vi.stubEnv('XDG_STATE_HOME', '/dev/null')
  const node = await mesh.start('homeless', { checkout })
  await node.ready()
  fs.rmSync(checkout, { recursive: true })

  const client = await connect({ node: 'homeless' })
  const result = await client.query('SELECT max(prime) AS n FROM primes')
  expect(await collect(result.rows())).toEqual([{ n: 7n }])
  await client.close()
  expect(fs.readdirSync(join(node.dataDir, 'builds'))).toHaveLength(1)
})

it('protects a shell and a client that have not yet sent a query', async () => {
  const node = await mesh.start('asked', { checkout })
  await node.ready()
  const sql = 'SELECT max(prime) AS n FROM primes'
  const shell = spawn(process.execPath, [
    join(checkout, 'bin/rdb.js'),
    'shell',
    '--format',
    'csv',
    '--data-dir',
    node.dataDir,
  ])
  shell.stdin.write('.help\n')
  await once(shell.stdout, 'readable')
  const program = `
    const { connect } = await import('./installed/dist/index.js')
    const client = await connect({ node: 'asked' })
    ;(await import('node:fs')).rmSync('installed', { recursive: true })
    for await (const { n } of (await client.query('${sql}')).rows()) console.log(Number(n))
    await client.close()`
  const options = { cwd: mesh.folder, encoding: 'utf8', timeout: 110_000 } as const
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], options)
  shell.stdin.end(`${sql};\n`)
  expect([stdout, (await text(shell.stdout)).slice(-4)]).toEqual(['7\n', 'n\n7\n'])
})

it('protects a node inside a program', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const program = `
    const { createNode } = await import('./installed/dist/index.js')
    const node = await createNode({ listen: '127.0.0.1:0', http: { listen: '${address}' } })
    ;(await import('node:fs')).rmSync('installed', { recursive: true })
    const result = await node.query('SELECT count(*) AS n FROM members', { database: 'reedbase' })
    for await (const { n } of result.rows()) console.log(Number(n))
    console.log((await fetch('http://${address}/')).status)
    await node.stop('done')`
  const options = { cwd: mesh.folder, encoding: 'utf8', timeout: 110_000 } as const
  expect(
    spawnSync(process.execPath, ['--input-type=module', '-e', program], options),
  ).toMatchObject({
    stderr: '',
    stdout: '1\n200\n',
  })
})

it('serves and restarts after its working directory and its kept build were deleted', async () => {
  vi.stubEnv('NODE_OPTIONS', '')
  const port = await freePort()
  const args = ['--postgres-listen', `127.0.0.1:${port}`]
  const node = await mesh.start('inside', { checkout, cwd: checkout, args, databaseArgs: [] })
  await until('the port', async () => (await node.log()).includes('Serving PostgreSQL'))
  fs.rmSync(checkout, { recursive: true })
  expect((await node.rdb(['restart'])).stderr).toContain(`${checkout} was deleted`)

  install('bbbbbbbb')
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'app', database: 'reedbase' })
  await client.connect()
  expect((await client.query('SELECT 7 / 2 AS n')).rows).toEqual([{ n: 3 }])
  await client.end()

  install('cccccccc')
  fs.rmSync(join(mesh.folder, 'state/reedbase-mesh/builds'), { recursive: true })
  expect(await node.rdb(['restart'])).toMatchObject({ code: 0 })
  expect(await node.rdb(['backup', join(mesh.folder, 'saved')])).toMatchObject({
    code: 0,
    stderr: '',
  })
})
