/**
 * Starting and stopping real node processes: options, identity, ports, seeds, signals, the log, and
 * the commands that watch a node. Tests of the mesh run in order on the same two nodes.
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { type EventView, isMemberEvent } from '../../../src/monitoring/events/views.ts'
import type { MemberEventView, MemberView } from '../../../src/mesh/membership/views.ts'
import { freePort } from '../../support/processes/free-port.ts'
import {
  type NodeProcess,
  type RunningCommand,
  runRdb,
  startRdb,
  TestMesh,
  until,
} from '../../support/processes/nodes.ts'

let mesh: TestMesh
/** Ended after the tests, since a test that fails leaves its command running. */
const commands: RunningCommand[] = []
beforeAll(async () => {
  mesh = await TestMesh.create()
})
afterAll(async () => {
  for (const { child } of commands) if (child.exitCode === null) child.kill('SIGKILL')
  await mesh.stop()
})

async function listening(protocol: string) {
  const port = await freePort()
  const holder =
    protocol === 'TCP'
      ? createServer().listen(port, '127.0.0.1')
      : createSocket('udp4').bind(port, '127.0.0.1')
  await once(holder, 'listening')
  return { holder, port }
}

describe('rdb start', () => {
  const expectRefusal = async (
    args: readonly string[],
    texts: readonly string[],
  ): Promise<void> => {
    const { code, stdout, stderr } = await runRdb(
      ['start', '--data-dir', join(mesh.folder, 'key'), ...args],
      { cwd: mesh.folder },
    )
    for (const text of texts) expect(stderr).toContain(text)
    expect(stderr).toMatch(/^next: \S/m)
    expect([code, stdout.replace(/.*was not tested on.*\n/, '')]).toEqual([2, ''])
  }

  it.each(['TCP', 'UDP'])('refuses a port that is taken over %s', async (protocol) => {
    const { holder, port } = await listening(protocol)
    try {
      await expectRefusal(
        ['--listen', `127.0.0.1:${port}`],
        ['ERR_PORT_BUSY', String(port), protocol, '--listen'],
      )
    } finally {
      holder.close()
    }
  })

  it.each([[[]], [['--background']]])(
    'removes the folder that a failed start has made: %j',
    async (flags) => {
      const { holder, port } = await listening('TCP')
      const ports = ['--listen', '127.0.0.1:0', '--http-listen', `127.0.0.1:${port}`]
      const { stderr } = await runRdb(['start', ...flags, '--data-dir', 'new/node', ...ports], {
        cwd: mesh.folder,
      })
      holder.close()
      expect(stderr.match(/next: .*--http-listen/g)).toHaveLength(1)
      expect(existsSync(join(mesh.folder, 'new'))).toBe(false)
    },
  )

  it('warns in the background that nobody answers, and doctor names refused tables', async () => {
    const rdb = (...args: string[]) => runRdb([...args, '--data-dir', 'lone'], { cwd: mesh.folder })
    await writeFile(join(mesh.folder, 'flags.csv'), 'id,on\n1,true\n2,false\n3,ture\n')
    const ports = [
      '--listen',
      '127.0.0.1:0',
      '--http-listen',
      'off',
      '--join',
      `127.0.0.1:${await freePort()}`,
    ]
    const started = await rdb('start', 'shop=flags.csv', '--background', ...ports)
    const checked = await rdb('doctor', '--json')
    await rdb('stop')
    expect.soft(started.stderr).toMatch(/runs alone.*--join/s)
    expect(checked.stdout).toContain('doubts fail queries of flags in shop')
  })

  it('refuses a database whose path does not exist', async () => {
    await expectRefusal(
      ['--listen', '127.0.0.1:0', '--db', 'users=./nowhere'],
      ['ERR_DATABASE_PATH', 'nowhere'],
    )
  })

  it('refuses to listen on all addresses without a cluster key', async () => {
    await expectRefusal(
      ['--data-dir', 'keyless', '--listen', '0.0.0.0:0'],
      ['ERR_INSECURE_LISTEN', '0.0.0.0', 'keys:generate'],
    )
  })

  it('prefers flags to environment variables, and those to the configuration file', async () => {
    await mkdir(join(mesh.folder, 'data'))
    await writeFile(join(mesh.folder, 'data', 'primes.csv'), 'n,prime\n1,2\n2,3\n')
    await writeFile(
      join(mesh.folder, 'reedbase.yaml'),
      'name: file\nrack: file\ndatacenter: file\nlisten: 127.0.0.1:0\ndataDir: ./state\ndatabases:\n  numbers: ./data\n',
    )
    const running = startRdb(['start', '--name', 'flag'], {
      cwd: mesh.folder,
      env: {
        REEDBASE_CONFIG: 'reedbase.yaml',
        REEDBASE_NAME: 'environment',
        REEDBASE_RACK: 'environment',
      },
    })
    commands.push(running)
    const dataDir = join(mesh.folder, 'state')
    const members = await until('the node to answer', async () => {
      if (running.child.exitCode !== null) throw new Error(running.stderrSoFar())
      return await callControlOnce({ dataDir }, { method: 'members' }).then(
        (value) => value as MemberView[],
        () => null,
      )
    })
    expect(members).toMatchObject([
      { record: { name: 'flag', rack: 'environment', datacenter: 'file' } },
    ])
    const sql = 'SELECT max(prime) AS most FROM primes'
    expect(
      await runRdb(['db:query', 'numbers', sql, '--format', 'csv', '--data-dir', dataDir]),
    ).toMatchObject({ code: 0, stdout: 'most\n3\n' })
    running.child.kill('SIGINT')
    expect(await running.ended).toMatchObject({ code: 0, stderr: '' })
  })
})

describe('two nodes', () => {
  const args = ['--membership-preset', 'local', '--seed-retry-max', '1s']
  let early: NodeProcess
  let late: NodeProcess
  let port: number

  it('runs alone while its seed is unreachable, and joins when the seed starts', async () => {
    port = await freePort()
    early = await mesh.start('early', { seeds: [`127.0.0.1:${port}`], args })
    await early.ready()
    await until('the log to say that the node is alone', async () =>
      (await early.log()).includes('runs alone'),
    )
    expect(await early.log()).toContain(`seed 127.0.0.1:${port} is not reachable`)
    late = await mesh.start('late', { args: [...args, '--listen', `127.0.0.1:${port}`] })
    await late.ready()
    await mesh.untilAllSee([early, late])
    // A seed listens a moment before it answers syncs. A dial in between joins by a later sync.
    const seed = `seed 127.0.0.1:${port}`
    await until('the log to name the seed', async () =>
      new RegExp(`joined through ${seed}|${seed} answered the dial`).test(await early.log()),
    )
  })

  it('listens on the same free port over TCP and UDP when asked for port 0', () => {
    const { tcpMultiaddrs = [], udp = '' } = early.runtime ?? {}
    const chosen = Number(udp.split(':').at(-1))
    expect(chosen).toBeGreaterThan(1023)
    expect(tcpMultiaddrs).toEqual([
      expect.stringMatching(`^/ip4/127\\.0\\.0\\.1/tcp/${chosen}(/|$)`),
    ])
  })

  it('shows a drill to its peers until the drill expires or is ended', async () => {
    const seenByLate = async () =>
      (await late.members()).find(({ record }) => record.name === 'early')?.load
    expect(
      (await early.rdb(['drill', '--cpu', '95', '--memory', '50', '--for', '1s'])).stdout,
    ).toMatch(/CPU 95.*memory 50.*overloaded/s)
    await until('the drill to expire', async () => !(await early.status()).load.drill)
    await early.drill(96)
    expect(
      await until('the peer to hear of the second drill', async () => {
        const load = await seenByLate()
        return load?.drill === true && load.cpuPercent === 96 ? load : null
      }),
    ).toMatchObject({ overloaded: true })
    expect(await early.rdb(['drill', '--end'])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('The drill is over') as string,
    })
    await until('the peer to hear of the end', async () => (await seenByLate())?.drill === false)
  })

  it('leaves the mesh on SIGTERM, and keeps its identity over the restart', async () => {
    const { dataDir, runtime } = late
    const key = await readFile(join(dataDir, 'identity.key'))
    late.child.kill('SIGTERM')
    expect(await late.exited).toEqual({ code: 0, signal: null })
    await until('the farewell', async () =>
      (await early.events()).some(({ type }) => type === 'member-left'),
    )
    expect((await early.events()).map(({ type }) => type)).not.toContain('member-failed')
    // The socket file and node.json go with the process, so that commands need no timeout.
    expect(await late.rdb(['status'])).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('ERR_NO_NODE') as string,
    })

    const watch = startRdb(['members', '--watch', '--json', '--data-dir', early.dataDir])
    commands.push(watch)
    const shown = (type: MemberEventView['type'], name: string) =>
      until(`${type} of ${name}`, () =>
        watch
          .stdoutSoFar()
          .split('\n')
          .slice(0, -1)
          .map((line) => JSON.parse(line) as MemberEventView)
          .find((event) => event.type === type && event.record.name === name),
      )
    await shown('member-joined', 'early')
    late = await mesh.start('renamed', {
      dataDirName: 'late',
      seeds: early.runtime?.tcpMultiaddrs.slice(0, 1) ?? [],
      args,
    })
    expect((await late.ready()).peerId).toBe(runtime?.peerId)
    expect((await readFile(join(dataDir, 'identity.key'))).equals(key)).toBe(true)
    expect((await shown('member-joined', 'renamed')).record).toMatchObject({
      peerId: runtime?.peerId,
      databases: [{ name: 'numbers' }],
    })
    late.child.kill('SIGKILL')
    const failed = await shown('member-failed', 'renamed')
    expect([failed.from, failed.sinceProbeMs !== null]).toEqual(['early', true])
    watch.child.kill('SIGINT')
    expect((await watch.ended).code).toBe(130)
  })

  it('logs JSON lines, and each membership change once', async () => {
    const events: string[] = []
    for (const line of (await early.log()).trimEnd().split('\n')) {
      const { time, level, msg, event } = JSON.parse(line) as {
        time: string
        level: string
        msg: string
        event?: EventView
      }
      expect(Date.parse(time)).toBeGreaterThan(0)
      expect(level).toMatch(/^(info|warn|error)$/)
      expect(msg).not.toBe('')
      if (event === undefined || !isMemberEvent(event)) continue
      events.push(`${event.record.name} ${event.type}`)
      expect(msg).toContain(event.record.name)
      expect([event.reason, event.from]).not.toContain('')
    }
    for (const once of ['late member-joined', 'late member-left', 'renamed member-failed'])
      expect([once, events.filter((event) => event === once)]).toEqual([once, [once]])
  })
})
