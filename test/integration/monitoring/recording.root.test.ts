/**
 * The history on real file systems and a real crash: a small one in memory that fills up or
 * turns read-only, and a node that is killed.
 */
import { execFileSync } from 'node:child_process'
import { appendFile, mkdtemp, readFile, rm, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect, createNode } from '../../../src/index.ts'
import { startRecording } from '../../../src/monitoring/history/recording/start-recording.ts'
import { collect } from '../../support/collect.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { createRecordingLog } from '../../support/log.ts'
import { measuredNode } from '../../unit/monitoring/history/recording/measured-node.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-tables-'))
})
afterAll(async () => {
  await rm(folder, { recursive: true, force: true })
})

function mount(path: string, options: string): boolean {
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', path], { stdio: 'pipe' })
    return true
  } catch {
    return false
  }
}

const probe = await mkdtemp(join(tmpdir(), 'reedbase-mount-'))
const canMount = mount(probe, 'size=64k')
if (canMount) execFileSync('umount', [probe])
await rm(probe, { recursive: true })
if (!canMount)
  process.stderr.write(
    '\nSKIPPED: full and read-only disks are not tested, since this user cannot mount a tmpfs (run as root)\n\n',
  )

/** Fills the disk to the last byte. */
async function fill(path: string): Promise<void> {
  for (const chunk of [65_536, 4_096]) {
    for (;;) {
      try {
        await appendFile(path, Buffer.alloc(chunk))
      } catch (error) {
        expect(error).toMatchObject({ code: 'ENOSPC' })
        break
      }
    }
  }
}

describe.skipIf(!canMount)('a disk', () => {
  const mounted: string[] = []
  async function disk(options: string): Promise<string> {
    const path = await mkdtemp(join(folder, 'disk-'))
    expect(mount(path, options)).toBe(true)
    mounted.push(path)
    return path
  }
  afterAll(() => {
    for (const path of mounted) execFileSync('umount', ['--lazy', path])
  })

  it('keeps complete lines while it is full, and is written again when there is room', async () => {
    const node = await measuredNode('2026-11-20T12:00:00.000Z')
    const dataDir = await disk('size=256k')
    const recording = startRecording({ inspection: { ...node.inspection, dataDir } })
    for (let second = 0; second < 100; second++) {
      node.load(second, 0)
      node.clock.advance(1_000)
    }
    await recording.flush()
    await fill(join(dataDir, 'other'))
    for (let second = 0; second < 200; second++) {
      node.load(1_000 + second, 0)
      node.clock.advance(1_000)
    }
    await recording.flush()
    expect(recording.problem()).toMatchObject({ code: 'disk-full' })
    const whole = await readFile(join(dataDir, 'load.csv'), 'utf8')
    expect(whole.endsWith('\n')).toBe(true)
    await unlink(join(dataDir, 'other'))
    node.clock.advance(60_000)
    await recording.flush()
    expect(recording.problem()).toBeNull()
    const figures = (await readFile(join(dataDir, 'load.csv'), 'utf8'))
      .split('\n')
      .slice(1, -1)
      .map((line) => Number(line.split(',')[0]))
    expect(figures).toEqual([
      ...Array.from({ length: 100 }, (_, second) => second),
      ...Array.from({ length: 200 }, (_, second) => 1_000 + second),
    ])
    await node.close()
    await node.remove()
  })

  it('is reported when it becomes read-only', async () => {
    const node = await measuredNode('2026-11-20T12:00:00.000Z')
    const dataDir = await disk('size=256k')
    const recording = startRecording({ inspection: { ...node.inspection, dataDir } })
    node.load(1, 1)
    await recording.flush()
    execFileSync('mount', ['-o', 'remount,ro', dataDir])
    node.load(2, 2)
    await recording.flush()
    expect(recording.problem()).toMatchObject({
      code: 'read-only',
      message: expect.stringContaining('EROFS') as string,
    })
    execFileSync('mount', ['-o', 'remount,rw', dataDir])
    node.clock.advance(60_000)
    await recording.flush()
    expect(recording.problem()).toBeNull()
    expect((await readFile(join(dataDir, 'load.csv'), 'utf8')).split('\n')).toHaveLength(4)
    await node.close()
    await node.remove()
  })

  it('does not stop the node or its queries while it is full', async () => {
    const dataDir = await disk('size=2m')
    const log = createRecordingLog()
    const node = await createNode(
      { name: 'near', dataDir, listen: '127.0.0.1:0', tables: { metricsInterval: '1s' } },
      { log },
    )
    const rows = async (sql: string): Promise<unknown[]> =>
      await collect((await node.query(sql, { database: 'reedbase' })).rows())
    await fill(join(dataDir, 'other'))
    // Each query of the table flushes the pending rows first; a page of its file may still have
    // room, but not for the first metrics.
    await until('the full disk to be reported', async () => {
      await rows('SELECT 1 FROM load')
      return log.lines.some((line) => line.startsWith('warn The history cannot be written: ENOSPC'))
    })
    expect(await rows('SELECT name FROM nodes')).toEqual([{ name: 'near' }])
    expect(node.status().state).toBe('alive')
    await node.stop('the test is over')
  })
})

describe('a node that is killed', () => {
  it('leaves a history that the next start repairs and continues', async () => {
    const mesh = await TestMesh.create()
    try {
      const first = await mesh.start('near', { databaseArgs: [] })
      await first.ready()
      const path = join(first.dataDir, 'load.csv')
      const client = await connect({ dataDir: first.dataDir })
      // Each query flushes the pending rows first.
      await until(
        'rows of load',
        async () =>
          (
            await collect(
              (await client.query('SELECT 1 FROM load', { database: 'reedbase' })).rows(),
            )
          ).length > 0,
      )
      await client.close()
      first.child.kill('SIGKILL')
      await first.exited
      const before = await readFile(path, 'utf8')
      await appendFile(path, '12.3')
      await writeFile(join(first.dataDir, 'nodes.csv.0123456789ab.tmp'), 'half')
      const second = await mesh.start('near', { databaseArgs: [] })
      await second.ready()
      await until('the table to be healed', async () =>
        (await second.log()).includes('removed 4 bytes of an incomplete last line'),
      )
      const { code, stdout } = await second.rdb([
        'db:query',
        'reedbase',
        'SELECT count(*) > 0 AS has_rows, count(cpu_percent) = count(*) AS is_whole FROM load',
        '--format',
        'csv',
      ])
      expect([code, stdout]).toEqual([0, 'has_rows,is_whole\ntrue,true\n'])
      expect((await readFile(path, 'utf8')).startsWith(before)).toBe(true)
      second.child.kill('SIGTERM')
      expect(await second.exited).toMatchObject({ code: 0 })
      const after = await readFile(path, 'utf8')
      expect(after.endsWith('\n')).toBe(true)
      expect(
        after
          .split('\n')
          .slice(1, -1)
          .every((line) => /^[\d.]+,[\d.]+,\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(line)),
      ).toBe(true)
    } finally {
      await mesh.stop()
    }
  })
})
