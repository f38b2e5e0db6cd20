/** Nodes of a released version and of today in one mesh, as during an upgrade. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import {
  type CommandResult,
  type NodeProcess,
  runRdb,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { hasCommit, OldVersion } from './old-version.ts'
import { recordedFlags, RELEASED_COMMITS } from './recordings.ts'

const buildTimeoutMs = 900_000
/** The oldest and the newest release, or all of them with `EVERY_RELEASE=1`. */
const releases = Object.entries(RELEASED_COMMITS).filter(
  (_, at, all) => at === 0 || at === all.length - 1 || process.env['EVERY_RELEASE'] === '1',
)

function outputOf({ code, stdout, stderr }: CommandResult): string {
  expect(code, stderr).toBe(0)
  return stdout
}

describe.each(releases)('%s and today', (version, commit) => {
  const isHere = hasCommit(commit)
  if (!isHere)
    process.stderr.write(
      `\nSKIPPED: nodes of ${version}, whose commit this clone lacks (git fetch --unshallow)\n\n`,
    )

  describe.skipIf(!isHere)('in one mesh', () => {
    let old: OldVersion
    let mesh: TestMesh
    let oldNode: NodeProcess
    let newNode: NodeProcess

    beforeAll(async () => {
      old = await OldVersion.build(version)
      mesh = await TestMesh.create()
      const databaseArgs = async (name: string): Promise<string[]> => {
        const path = join(mesh.folder, name)
        await mkdir(path)
        await writeFile(join(path, 'words.csv'), `word\n${name}\n`)
        return ['--db', `${name}=${path},threads=1`]
      }
      oldNode = await old.start(mesh, 'old', await databaseArgs('of_old'))
      const { tcpMultiaddrs } = await oldNode.ready()
      newNode = await mesh.start('new', {
        seeds: tcpMultiaddrs.slice(0, 1),
        databaseArgs: await databaseArgs('of_new'),
      })
      await newNode.ready()
      await mesh.untilAllSee([oldNode, newNode])
    }, buildTimeoutMs)
    afterAll(async () => {
      await (mesh as TestMesh | undefined)?.stop()
    })

    const csv = ['--format', 'csv']
    const words = ['SELECT word FROM words', ...csv]

    const oldHas = (command: string): boolean => command in recordedFlags(version)
    /** Run a command of each version at its own node, and return its output. */
    const atOld = async (...args: string[]): Promise<string> =>
      outputOf(await old.rdb(args, oldNode.dataDir))
    const atNew = async (command: string, ...args: string[]): Promise<string> =>
      outputOf(await runRdb([command, '--data-dir', newNode.dataDir, ...args]))

    if (!oldHas('message:send'))
      it('refuse messages that the old node does not support', async () => {
        expect(await newNode.rdb(['message:send', 'old', 'news'])).toMatchObject({
          code: 3,
          stderr: expect.stringContaining('ERR_PEER_VERSION') as string,
        })
      })

    it('show the version of each other, and the build where they know it', async () => {
      const { version: today, build } = await newNode.status()
      const [own, other] = (await newNode.members()).map(({ record }) => record)
      expect([own?.softwareVersion, own?.softwareBuild ?? null]).toEqual([today, build])
      expect(other).toMatchObject({ softwareVersion: (await oldNode.status()).version })
      expect(await oldNode.members()).toMatchObject([{}, { record: { softwareVersion: today } }])
    })

    it('query each other', async () => {
      expect(await old.rdb(['db:query', 'of_new', ...words], oldNode.dataDir)).toMatchObject({
        code: 0,
        stdout: 'word\nof_new\n',
      })
      expect(await newNode.rdb(['db:query', 'of_old', ...words])).toMatchObject({
        code: 0,
        stdout: 'word\nof_old\n',
      })
    })

    it('send each other large results', async () => {
      const numbers = ['SELECT i, repeat(i::VARCHAR, 20) AS text FROM range(200000) t(i)', ...csv]
      const linesOf = ({ stdout }: CommandResult): number => stdout.trimEnd().split('\n').length
      expect(linesOf(await old.rdb(['db:query', 'of_new', ...numbers], oldNode.dataDir))).toBe(
        200_001,
      )
      expect(linesOf(await newNode.rdb(['db:query', 'of_old', ...numbers]))).toBe(200_001)
    })

    it('tell each other their load', async () => {
      await oldNode.drill(96)
      await newNode.drill(97)
      const loadOf = async (
        asked: NodeProcess,
        database: string,
      ): Promise<number | null | undefined> => (await asked.nodes(database)).nodes[0]?.cpuPercent
      await until(
        'the new node to hear the load of the old one',
        async () => (await loadOf(newNode, 'of_old')) === 96,
      )
      await until(
        'the old node to hear the load of the new one',
        async () => (await loadOf(oldNode, 'of_new')) === 97,
      )
    })

    it('share cluster keys', async () => {
      const generated = await newNode.rdb(['keys:generate'])
      const fingerprint = /[0-9a-f]{16}/.exec(generated.stdout)?.[0] ?? 'none'
      expect(await newNode.rdb(['keys:install'])).toMatchObject({ code: 0 })
      expect(await old.rdb(['keys:use', fingerprint], oldNode.dataDir)).toMatchObject({ code: 0 })
      expect(await newNode.json(['keys:list'])).toMatchObject([
        { fingerprint, inUse: true },
        { inUse: false },
      ])
    })

    it('answer the commands of each other', async () => {
      const members = await old.rdb(['members', '--json'], newNode.dataDir)
      expect(JSON.parse(members.stdout)).toMatchObject([{ name: 'new' }, { name: 'old' }])
      expect(await oldNode.json(['members'])).toMatchObject([{ name: 'old' }, { name: 'new' }])
      expect(await old.rdb(['db:query', 'of_new', ...words], newNode.dataDir)).toMatchObject({
        code: 0,
        stdout: 'word\nof_new\n',
      })
      expect(await oldNode.rdb(['db:query', 'of_old', ...words])).toMatchObject({
        code: 0,
        stdout: 'word\nof_old\n',
      })
    })

    if (oldHas('message:send'))
      it('answer the messages of each other', async () => {
        for (const [listen, request, to] of [
          [atOld, atNew, 'old'],
          [atNew, atOld, 'new'],
        ] as const) {
          const listening = listen('message:listen', 'echo', '--count', '1', '--', 'cat')
          // The request fails until the listener has registered.
          await vi.waitFor(
            async () => {
              expect(await request('message:request', to, 'echo', 'hello')).toBe('hello\n')
            },
            { timeout: 30_000 },
          )
          await listening
        }
      })

    if (oldHas('users:add'))
      it('share users', async () => {
        const passwordFile = join(mesh.folder, 'password')
        await writeFile(passwordFile, 'throw-away-password\n', { mode: 0o600 })
        await atOld('users:add', 'ann', '--password-file', passwordFile)
        await atNew('users:add', 'bob', '--password-file', passwordFile, '--read-only')
        for (const at of [atOld, atNew])
          expect(JSON.parse(await at('users:list', '--json'))).toMatchObject([
            { name: 'ann', writes: true },
            { name: 'bob', writes: false },
          ])
      })

    if (oldHas('coordination:init'))
      it('vote in one group, on leases and settings', async () => {
        await atOld('coordination:init')
        const { tcpMultiaddrs } = await oldNode.ready()
        await mesh.start('third', { seeds: tcpMultiaddrs.slice(0, 1), databaseArgs: [] })
        await until(
          'all three nodes to vote',
          async () => (await newNode.status()).coordination?.voters.length === 3,
        )
        const print = [process.execPath, '--print', 'process.env.REEDBASE_LEASE_TOKEN']
        let lastToken = 0
        for (const [at, other, value] of [
          [atNew, atOld, '85'],
          [atOld, atNew, '86'],
        ] as const) {
          const token = Number(await at('lease:run', 'nightly', '--', ...print))
          expect(token).toBeGreaterThan(lastToken)
          lastToken = token
          await at('settings:set', 'cpuThreshold', value, '--everywhere')
          expect(JSON.parse(await other('settings:list', '--json'))).toMatchObject({
            settings: [{ key: 'cpuThreshold', value, exceptions: [] }],
          })
        }
      })

    if (oldHas('restart'))
      it('restart each other through that group', async () => {
        for (const [at, name] of [
          [atNew, 'old'],
          [atOld, 'new'],
        ] as const) {
          expect(JSON.parse(await at('restart', '--nodes', name, '--json'))).toMatchObject({
            outcome: 'done',
            nodes: [{ name, state: 'restarted' }],
          })
          await mesh.untilAllSee([oldNode, newNode])
        }
      })

    it('notice when the other leaves, and the current version continues on the old data folder', async () => {
      const { peerId } = await oldNode.ready()
      expect(await oldNode.rdb(['leave'])).toMatchObject({ code: 0 })
      await until('the new node to see it gone', async () =>
        (await newNode.members()).some(
          ({ record, state }) => record.peerId === peerId && state === 'left',
        ),
      )
      const upgraded = await mesh.start('old', { databaseArgs: [] })
      expect((await upgraded.ready()).peerId).toBe(peerId)
      await mesh.untilAllSee([newNode, upgraded])
    })
  })
})
