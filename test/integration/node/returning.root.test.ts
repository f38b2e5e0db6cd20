/** A node returns as it was: after restarts, a wrong clock, and on a full disk. Real processes. */
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const rdbPath = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))
/** Gives a script its own mounts, network and processes, which all end with it. */
const isolation = ['-rmn', '--pid', '--fork', '--kill-child', '--mount-proc']
const canIsolate = spawnSync('unshare', [...isolation, 'ip', 'link']).status === 0

let mesh: TestMesh
beforeEach(async () => {
  mesh = await TestMesh.create()
})
afterEach(async () => {
  vi.unstubAllEnvs()
  await mesh.stop()
})

async function start(...args: Parameters<TestMesh['start']>): Promise<NodeProcess> {
  const node = await mesh.start(...args)
  await node.ready()
  return node
}

async function stop(node: NodeProcess): Promise<void> {
  node.child.kill('SIGTERM')
  await node.exited
}

async function succeed(node: NodeProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await node.rdb(args)
  expect(code, stderr).toBe(0)
  return stdout
}

async function served(node: NodeProcess): Promise<string[]> {
  return (await node.status()).databases.map(({ name }) => name).sort()
}

async function runIsolated(script: string): Promise<string> {
  const prelude = `set -e; ip link set lo up; rdb() { "$NODE" "$RDB" "$@"; }`
  const { stdout } = await promisify(execFile)(
    'unshare',
    [...isolation, 'bash', '-c', `${prelude}\n${script}`],
    {
      cwd: mesh.folder,
      env: { ...process.env, NODE: process.execPath, RDB: rdbPath },
      timeout: 170_000,
      killSignal: 'SIGKILL',
    },
  )
  return stdout
}

describe('a node that was started with --db', () => {
  it('keeps registered databases and changed flags', async () => {
    const node = await start('one')
    await succeed(node, 'db:register', 'stock', join(mesh.folder, 'one', 'numbers'))
    expect(await succeed(node, 'reload')).not.toContain('Restart')
    expect(await succeed(node, 'restart', '--name', 'renamed')).toMatch(/version \d/)
    expect(await served(node)).toEqual(['numbers', 'stock'])

    await succeed(node, 'db:unregister', 'numbers')
    await succeed(node, 'coordination:init')
    await succeed(node, 'restart', '--all')
    expect([(await node.status()).name, await served(node)]).toEqual(['renamed', ['stock']])

    await stop(node)
    expect(await served(await start('one'))).toEqual(['numbers', 'stock'])
  })

  it('keeps running when it would not start with the changed flags', async () => {
    const node = await start('one', { databaseArgs: [] })
    const taken = createServer().listen(0, '127.0.0.1')
    await once(taken, 'listening')
    const address = `127.0.0.1:${(taken.address() as AddressInfo).port}`
    const refusals = await Promise.all([
      node
        .rdb(['restart', '--listen', address])
        .then(async (first) => [first, await node.rdb(['restart', '--cpu-threshold', '500'])]),
      node.rdb(['restart', '--all', '--rack', 'r1']),
    ]).finally(() => taken.close())
    expect(refusals.flat().map(({ stderr }) => stderr)).toEqual([
      expect.stringContaining(`could not listen on ${address}`),
      expect.stringContaining('--cpu-threshold'),
      expect.stringContaining('--all takes no options of rdb start'),
    ])
    expect(await node.log()).not.toContain('stopping')
  })
})

describe('a node without seeds', () => {
  it('is back in its mesh after one start with a clock that is two years ahead', async () => {
    const options = { databaseArgs: [] }
    const [first, second] = (await mesh.startAll(['one', 'two'], options)) as [
      NodeProcess,
      NodeProcess,
    ]
    await stop(first)
    const ahead = join(mesh.folder, 'ahead.cjs')
    await writeFile(ahead, 'const now = Date.now; Date.now = () => now() + 730 * 86400e3')
    vi.stubEnv('NODE_OPTIONS', `--require=${ahead}`)
    const wrong = await start('one', options)
    vi.unstubAllEnvs()
    await until('it to join', async () => (await wrong.logOfThisLife()).includes('joined through'))
    await stop(wrong)
    const remembered = await readFile(join(first.dataDir, 'members.json'), 'utf8')
    expect(remembered).toContain(second.runtime?.peerId)
    await mesh.untilAllSee([await start('one', options), second])
  })
})

describe.skipIf(!canIsolate)('a node on its own host', () => {
  it('listens where its invitation led, also when it is started without --join', async () => {
    const output = await runIsolated(`
      ip address add 10.9.0.1/32 dev lo
      quiet='--http-listen off --postgres-listen off --background'
      rdb start --data-dir key --listen 10.9.0.1:7400 $quiet
      invitation=$(rdb invite --data-dir key --json | "$NODE" -p 'JSON.parse(fs.readFileSync(0)).invitation')
      rdb start --data-dir two --join "$invitation" $quiet
      rdb stop --data-dir two
      rdb start --data-dir two $quiet
      cat two/node.json`)
    expect(output).toContain('"udp": "10.9.0.1:7401"')
  })

  it('starts, answers and restarts on a full disk', async () => {
    const output = await runIsolated(`
      mkdir disk sales; mount -t tmpfs -o size=8m tmpfs disk; printf 'id\\n42\\n' > sales/t.csv
      export REEDBASE_DATA_DIR=disk/node
      rdb start ./sales --background
      rdb db:query sales 'SELECT count(*) FROM t'
      rdb stop
      cat /dev/zero > disk/filler || true
      rdb start ./sales --background
      rdb restart
      rdb db:query sales 'SELECT id FROM t'`)
    expect(output).toMatch(/back after[^]*"id":42/)
  })

  it('serves without node.json on a full disk, and writes it when there is space', async () => {
    const output = await runIsolated(`
      mkdir disk; mount -t tmpfs -o size=1m tmpfs disk
      export REEDBASE_DATA_DIR=disk/node
      rdb start --http-listen off --background
      rdb stop
      # An older version leaves no spare file.
      rm disk/node/node.json.spare; cat /dev/zero > disk/filler || true
      rdb start --http-listen off > log &
      until grep -q 'listens on' log; do kill -0 $!; sleep 0.1; done
      rm disk/filler
      until test -f disk/node/node.json; do sleep 0.1; done
      rdb status
      cat log`)
    expect(output).toMatch(/alive[^]*The disk is full/)
  })
})

describe.skipIf(!canIsolate)('after a clean stop', () => {
  const prelude = `
    export XDG_STATE_HOME=$PWD/state
    start() { rdb start --background --data-dir "$@" > /dev/null; }`

  it('lists a member with a copy until it is removed, and advises how to start it', async () => {
    const output = await runIsolated(`${prelude}
      start a --name a --http-listen 127.0.0.1:7480
      for name in holder visitor; do start $name --name $name --seed 127.0.0.1:7400; done
      rdb db:create shop --node holder > /dev/null
      for name in visitor holder a; do rdb stop --node $name > /dev/null; done
      rdb restart --node a > /dev/null
      rdb members --node a; echo ====
      rdb doctor --node a --json | tee advice; echo ====
      $(grep -om1 'rdb restart --node [a-z]*' advice); echo ====
      rdb db:follow shop --node a > /dev/null
      rdb stop --node holder > /dev/null
      $(grep -om1 'rdb members:force-leave [a-z]*' advice); echo ====
      rdb members; rdb db:query reedbase 'FROM members'
      rdb db:nodes shop --json | grep '"name"'
      "$NODE" -e "fetch('http://127.0.0.1:7480/metrics').then((r) => r.text()).then(console.log)" | grep -v -e ^# -e alert`)
    const [members, doctor, restart, removal, views] = output.split('====')
    expect(members).toMatch(/holder.*left/)
    expect(members).not.toContain('visitor')
    expect(doctor).toMatch(/holder was stopped and has not returned.*answer queries on shop/s)
    expect(restart).toContain('holder was not running, and now runs')
    expect(removal).toContain('holder is removed')
    expect(views).toContain('reedbase_')
    expect(views?.match(/.*holder.*/g)).toBeNull()
  })

  it('starts no node for an unknown or ambiguous name', async () => {
    const output = await runIsolated(`${prelude}
      for folder in a b; do start $folder --name twin; rdb stop > /dev/null; done
      for name in other twin; do rdb restart --node $name 2>&1 | grep -o 'ERR_[A-Z_]*'; done`)
    expect(output).toBe('ERR_NO_NODE\nERR_SEVERAL_NODES\n')
  })
})

describe.skipIf(!canIsolate)('after a power cut', () => {
  const prelude = `
    cut() { for n; do kill -9 $("$NODE" -p "require('./$n/node.json').pid"); done; }
    await() { until "$@" > /dev/null 2>&1; do sleep 0.1; done; }`

  it('waits for a named address, follows it, and keeps its name', async () => {
    const output = await runIsolated(`${prelude}
      ip link add e type veth peer name f; ip link set e up; ip link set f up
      start() { rdb start --data-dir a --background --insecure "$@"; }
      start --listen 10.9.0.1:7400 2>&1 | grep -o ERR_ADDRESS_UNAVAILABLE
      ip addr add 10.9.0.1/24 dev e
      start --name first --listen 10.9.0.1:7400 > /dev/null
      cut a; ip addr flush dev e
      rdb restart --data-dir a
      for host in 10.9.0.1 10.9.0.7; do
        ip addr flush dev e; ip addr add $host/24 dev e
        await grep $host:7400 a/node.json
        (exec 3<> /dev/tcp/$host/7400)
      done
      cut a; start`)
    expect(output).toMatch(/^ERR_ADDRESS_UNAVAILABLE\nfirst was not running, .*\nfirst runs in/)
  })

  it('lists a member that stays away as failed, until it is removed', async () => {
    const output = await runIsolated(`${prelude}
      reboot() { cut a; rdb restart --data-dir a > /dev/null; rdb members --data-dir a --json; }
      rdb start --data-dir a --background > /dev/null
      rdb start --data-dir b --name lost --seed 127.0.0.1:7400 --background > /dev/null
      await grep envelope a/member-records.json
      cut b; reboot
      rdb members:force-leave lost --data-dir a
      reboot`)
    expect(output.match(/(?<="state": ")\w+|is removed/g)).toEqual([
      'alive',
      'failed',
      'is removed',
      'alive',
    ])
  })
})

it.skipIf(!canIsolate)('a node announces the public address on which it listens', async () => {
  // The address exists only inside the script's own network.
  const script = `ip addr add 11.1.1.1/32 dev lo
    rdb start --data-dir a --listen 11.1.1.1:7400 --insecure --background > /dev/null
    cat a/node.json`
  expect(await runIsolated(script)).toContain('/ip4/11.1.1.1/tcp/7400/p2p/')
})
