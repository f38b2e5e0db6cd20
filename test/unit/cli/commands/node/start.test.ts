import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import type { LazyModules, RunningNode } from '../../../../../src/cli/context.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { NodeOptions } from '../../../../../src/node/config/options.ts'
import { FakeProcess } from '../../fake-context.ts'

interface FakeNode {
  readonly started: Promise<NodeOptions>
  readonly stops: string[]
  readonly reloads: () => number
  readonly end: () => void
  readonly part: LazyModules['node']
}

function fakeNode({ stopHangs = false } = {}): FakeNode {
  const started = Promise.withResolvers<NodeOptions>()
  const done = Promise.withResolvers<void>()
  const stops: string[] = []
  let reloads = 0
  const startNode = (options: NodeOptions): Promise<RunningNode> => {
    started.resolve(options)
    return Promise.resolve({
      done: done.promise,
      reload: () => {
        reloads++
        return Promise.reject(new MeshError('ERR_CONFIG_FILE', 'the file is broken'))
      },
      stop: (reason) => {
        stops.push(reason)
        if (!stopHangs) done.resolve()
        return done.promise
      },
    })
  }
  return {
    started: started.promise,
    stops,
    reloads: () => reloads,
    end: () => done.resolve(),
    part: () => Promise.resolve({ startOperatedNode: startNode }),
  }
}

// The command reads its last start from the real data folder, and writes its log there.
const cwd = mkdtempSync(join(tmpdir(), 'reedbase-start-'))
afterAll(() => rmSync(cwd, { recursive: true }))

// The log goes to the real stdout; error level keeps it silent here.
const quiet = ['--log-level', 'error', '--log-format', 'json']

describe('start', () => {
  it('passes every flag to the node', async () => {
    const node = fakeNode()
    const process = new FakeProcess({ cwd, node: node.part, env: { REEDBASE_RACK: 'r1' } })
    const outcome = process.run(
      'start',
      ...quiet,
      '--name',
      'local1',
      '--listen',
      '[::1]:0',
      '--seed',
      'a:1',
      '--seed',
      'b:2',
      '--db',
      'users=./u,role=primary',
      '--insecure',
      '--ping-interval',
      '10s',
      '--membership-preset',
      'local',
    )
    const options = await node.started
    process.signal('SIGTERM')
    expect(await outcome).toEqual({ code: 0, stdout: '', stderr: '' })
    expect(options).toMatchObject({
      name: 'local1',
      listen: { host: '::1', port: 0 },
      seeds: ['a:1', 'b:2'],
      insecure: true,
      pingIntervalMs: 10_000,
      rack: 'r1',
      membershipPreset: 'local',
      databases: [{ name: 'users', path: join(cwd, 'u'), role: 'primary' }],
      dataDir: join(cwd, '.reedbase'),
    })
    expect([node.stops, process.listensForSignals]).toEqual([['SIGTERM'], false])
  })

  it('reloads at SIGHUP, and goes on after a failure', async () => {
    const node = fakeNode()
    const process = new FakeProcess({ cwd, node: node.part })
    const outcome = process.run('start', '--log-level', 'error', '--log-format', 'json')
    await node.started
    await vi.waitFor(() => {
      process.hangUp()
      expect(node.reloads()).toBe(1)
    })
    expect(node.stops).toEqual([])
    process.signal('SIGTERM')
    expect(await outcome).toMatchObject({ code: 0 })
  })

  it('notifies the parent process when the node is ready, and nothing if it fails', async () => {
    const node = fakeNode()
    const all = Promise.withResolvers<void>()
    const process = new FakeProcess({
      cwd,
      node: async () => {
        const { startOperatedNode } = await node.part()
        return {
          startOperatedNode: async (...given) => {
            const running = await startOperatedNode(...given)
            await all.promise
            return running
          },
        }
      },
    })
    const outcome = process.run('start', ...quiet)
    await node.started
    expect(process.parentMessages).toEqual([])
    all.resolve()
    await vi.waitFor(() => {
      expect(process.parentMessages).toEqual(['ready'])
    })
    node.end()
    await outcome
    const failing = new FakeProcess({
      cwd,
      node: () =>
        Promise.resolve({
          startOperatedNode: () => Promise.reject(new MeshError('ERR_PORT_BUSY', 'taken')),
        }),
    })
    expect([(await failing.run('start', ...quiet)).code, failing.parentMessages]).toEqual([2, []])
  })

  it.each(['SIGINT', 'SIGTERM'] as const)('dies at once of a second %s', async (signal) => {
    const node = fakeNode({ stopHangs: true })
    const process = new FakeProcess({ cwd, node: node.part })
    const outcome = process.run('start', ...quiet)
    await node.started
    process.signal(signal)
    process.signal(signal)
    expect(process.exits).toEqual([signal])
    node.end()
    await outcome
  })

  it('stops gracefully if a signal arrives during the start', async () => {
    const node = fakeNode()
    const barrier = Promise.withResolvers<void>()
    const process: FakeProcess = new FakeProcess({
      cwd,
      node: async () => {
        process.signal('SIGINT')
        await barrier.promise
        return await node.part()
      },
    })
    const outcome = process.run('start', ...quiet)
    barrier.resolve()
    expect(await outcome).toMatchObject({ code: 0 })
    expect(node.stops).toEqual(['SIGINT'])
  })

  it('ends a start that hangs for 5 s after a signal', async () => {
    vi.useFakeTimers()
    try {
      const hung = new FakeProcess({
        cwd,
        node: () =>
          Promise.resolve({ startOperatedNode: () => new Promise<never>(() => undefined) }),
      })
      const outcome = hung.run('start', ...quiet)
      await vi.waitFor(() => {
        expect(hung.listensForSignals).toBe(true)
      })
      hung.signal('SIGTERM')
      await vi.advanceTimersByTimeAsync(4_900)
      expect(hung.exits).toEqual([])
      await vi.advanceTimersByTimeAsync(200)
      expect(hung.exits).toEqual(['SIGTERM'])
      expect(await outcome).toMatchObject({ code: 143 })

      const node = fakeNode({ stopHangs: true })
      const slow = new FakeProcess({ cwd, node: node.part })
      const stopped = slow.run('start', ...quiet)
      await vi.waitFor(() => expect(slow.parentMessages).toHaveLength(1), 60_000)
      slow.signal('SIGTERM')
      await vi.advanceTimersByTimeAsync(60_000)
      expect([slow.exits, node.stops]).toEqual([[], ['SIGTERM']])
      node.end()
      await stopped
    } finally {
      vi.useRealTimers()
    }
  })

  it('reports why the node does not start', async () => {
    const process = new FakeProcess({
      cwd,
      node: () =>
        Promise.resolve({
          startOperatedNode: () =>
            Promise.reject(new MeshError('ERR_PORT_BUSY', '127.0.0.1:7400 is taken over TCP')),
        }),
    })
    expect(await process.run('start', ...quiet)).toEqual({
      code: 2,
      stdout: '',
      stderr: expect.stringMatching(
        /^error: 127\.0\.0\.1:7400 is taken over TCP \(ERR_PORT_BUSY\)\nnext: Stop that process, or choose another port/,
      ) as string,
    })
    expect(process.listensForSignals).toBe(false)
  })

  const invitation = `invite-${'s3cret'.repeat(20)}`
  it.each([
    ['--db', 'a=postgres://app@h/d&password=s3cret'],
    ['--db', 'a=postgres://app@h/d,password=s3cret'],
    ['--db', 'a=postgres://h/d?user=app?password=s3cret'],
    ['--db', 'a=jdbc:postgresql://h/d?user=app&password=s3cret'],
    ['--db', 'a=host=h user=app password=s3cret'],
    ['--db', 'a="postgres://app:s3cret@h/d"'],
    ['postgres://app@h/d&password=s3cret', '--background'],
    ['--alerts-webhook', 'htps://h/hook/s3cret'],
    ['--seed', invitation],
    ['--join', ` ${invitation}`],
    [`--jion=${invitation}`, '--background'],
    [invitation, '--background'],
  ])('repeats no secret of %s %s', async (...args) => {
    const { stderr } = await new FakeProcess({ cwd }).run('start', ...args)
    expect(stderr).toMatch(/^error: .*\(ERR_(OPTION_\w+|DATABASE_PATH)\)/)
    expect(stderr).not.toContain('s3cret')
  })

  it('refuses an invalid option before it starts anything', async () => {
    expect(await new FakeProcess({ cwd }).run('start', '--listen', 'here')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--listen is "here"') as string,
    })
    expect(await new FakeProcess({ cwd, env: { REEDBASE_LISTN: 'x' } }).run('start')).toMatchObject(
      {
        code: 2,
        stderr: expect.stringContaining('did you mean REEDBASE_LISTEN?') as string,
      },
    )
  })
})
