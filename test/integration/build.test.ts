/** The build names its commit, and nodes show it. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'
import { softwareVersion } from '../../src/base/version.ts'
import { runRdb, TestMesh, until } from '../support/processes/nodes.ts'

const repository = fileURLToPath(new URL('../..', import.meta.url))

async function buildOf(folder: string): Promise<string | null> {
  const path = join(folder, 'dist/build.txt')
  return existsSync(path) ? (await readFile(path, 'utf8')).trim() : null
}

describe('a build', () => {
  it('names the commit of its own checkout, and marks local changes', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-build-'))
    onTestFinished(() => rm(folder, { recursive: true, force: true }))
    const git = (...args: string[]): string =>
      execFileSync('git', ['-c', 'user.name=Ann', '-c', 'user.email=ann@example.net', ...args], {
        cwd: folder,
        encoding: 'utf8',
      })
    const stamp = async (cwd: string): Promise<string | null> => {
      await mkdir(join(cwd, 'dist'), { recursive: true })
      execFileSync(process.execPath, [join(repository, 'scripts/build/stamp.mjs')], { cwd })
      return await buildOf(cwd)
    }
    await writeFile(join(folder, 'file'), 'one')
    git('init', '--quiet')
    git('add', 'file')
    git('commit', '--quiet', '--message', 'Begin')
    git('tag', '--annotate', '--message', 'A release', 'v1')
    const commit = git('rev-parse', 'HEAD').slice(0, 8)

    expect(await stamp(folder)).toBe(commit)
    await writeFile(join(folder, 'file'), 'changed')
    expect(await stamp(folder)).toBe(`${commit}-dirty`)
    expect(await stamp(join(folder, 'unpacked'))).toBeNull()
    await rm(join(folder, '.git'), { recursive: true })
    expect(await stamp(folder)).toBeNull()
  })

  it.runIf(existsSync(join(repository, '.git')))('is shown by commands and metrics', async () => {
    const build = await buildOf(repository)
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const node = await mesh.start('one', {
      databaseArgs: [],
      args: ['--http-listen', '127.0.0.1:0'],
    })
    await node.ready()

    expect((await runRdb(['version'])).stdout).toBe(
      `rdb ${softwareVersion} (node ${process.versions.node}, build ${build})\n`,
    )
    expect((await node.rdb(['status'])).stdout).toContain(`version ${softwareVersion}+${build},`)
    expect(await node.members()).toMatchObject([
      { record: { softwareVersion, softwareBuild: build } },
    ])
    const http = await until('the HTTP address', async () => (await node.status()).http)
    const metrics = await fetch(new URL('/metrics', http))
    expect(await metrics.text()).toContain(
      `reedbase_info{version="${softwareVersion}",build="${build}",`,
    )
  })
})
