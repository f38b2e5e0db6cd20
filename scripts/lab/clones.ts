/** The first part of `npm run lab -- restarts`: clones during writes, and the time of a restart. */
import { cp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from 'reedbase-mesh'
import { type NodeProcess, TestMesh, until } from '../../test/support/processes/nodes.ts'

const ROLES = { primary: [], follower: ['--follow', 'shop'], web: ['--role', 'application'] }
type Role = keyof typeof ROLES
const CLONES_MS = 8_000
const RESTARTS = 5

/** Returns what went wrong. `old` is a built checkout whose restarts are timed too. */
export async function cloneFaults(old: string | undefined): Promise<string[]> {
  const faults = await withMesh(startClones)
  for (const checkout of old === undefined ? [undefined] : [undefined, old]) {
    const ms = await withMesh((mesh) => restartMs(mesh, checkout))
    console.log(
      `${checkout ?? 'this build'}: back after a stop in ${ms.SIGTERM} ms, after a kill in ${ms.SIGKILL} ms`,
    )
  }
  return faults
}

async function withMesh<Result>(use: (mesh: TestMesh) => Promise<Result>): Promise<Result> {
  const mesh = await TestMesh.create()
  return await use(mesh).finally(() => mesh.stop())
}

async function startClones(mesh: TestMesh): Promise<string[]> {
  const seed = await mesh.start('seed', { databaseArgs: ROLES.web })
  const seeds = (await seed.ready()).tcpMultiaddrs.slice(0, 1)
  const start = (role: Role, dataDirName: string = role): Promise<NodeProcess> =>
    mesh.start(role, { seeds, dataDirName, databaseArgs: ROLES[role] })
  const roles = Object.keys(ROLES) as Role[]
  const startAll = async (): Promise<NodeProcess[]> => {
    const nodes = await Promise.all(roles.map((role) => start(role)))
    await Promise.all(nodes.map((node) => node.ready()))
    await mesh.untilAllSee([seed, ...nodes])
    return nodes
  }

  const founder = await start('primary')
  await founder.ready()
  await founder.json(['db:create', 'shop'])
  await founder.json(['db:query', 'shop', 'CREATE TABLE orders (id int)'])
  founder.child.kill('SIGTERM')
  await founder.exited
  const first = await startAll()
  await until('the follower', async () =>
    (await first[1]?.status())?.databases.some(({ name, ready }) => name === 'shop' && ready),
  )
  for (const node of first) node.child.kill('SIGTERM')
  await Promise.all(first.map(({ exited }) => exited))
  for (const role of roles)
    for (const kind of ['same', 'new']) {
      const folder = join(mesh.folder, `${role}-${kind}`)
      await cp(join(mesh.folder, role), folder, { recursive: true, verbatimSymlinks: true })
      const file = join(folder, '.reedbase', 'reedbase.yaml')
      if (role === 'primary')
        await writeFile(
          file,
          (await readFile(file, 'utf8')).replace('/primary/', `/primary-${kind}/`),
        )
      if (kind === 'new') await rm(join(folder, '.reedbase', 'identity.key'))
    }

  const [primary, , web] = (await startAll()) as [NodeProcess, NodeProcess, NodeProcess]
  const client = await connect({ dataDir: web.dataDir })
  const tally = { acknowledged: 0, failed: 0, isWriting: true }
  const writing = (async (): Promise<void> => {
    while (tally.isWriting) {
      await client.query('INSERT INTO orders VALUES (1)', { database: 'shop' }).then(
        () => tally.acknowledged++,
        () => tally.failed++,
      )
      await delay(20)
    }
  })()
  await until('the first write', () => tally.acknowledged)
  const twins = await Promise.all(roles.map((role) => start(role, `${role}-same`)))
  const others = await Promise.all(roles.map((role) => start(role, `${role}-new`)))
  await Promise.all(others.map((node) => node.ready()))
  await delay(CLONES_MS)
  // The clone with a new identity must not take the writes while the original restarts.
  primary.child.kill('SIGTERM')
  await primary.exited
  const restarted = await start('primary')
  await restarted.ready()
  await delay(CLONES_MS)
  tally.isWriting = false
  await writing
  await client.close()

  const running = twins.filter(({ hasExited }) => !hasExited)
  for (const node of [...twins, ...others]) node.child.kill('SIGKILL')
  const sql = "/*+ rdb: local-only */ SELECT 'rows:' || count(*) FROM orders"
  const { stdout } = await restarted.rdb(['db:query', 'shop', sql])
  const kept = Number(/rows:(\d+)/.exec(stdout)?.[1] ?? 0)
  const { acknowledged, failed } = tally
  console.log(
    `clones: ${acknowledged} writes acknowledged, ${failed} failed, ${kept} in the primary's file`,
  )
  return [
    ...running.map(({ name }) => `a clone runs with the identity of ${name}`),
    ...(kept < acknowledged ? [`${acknowledged - kept} acknowledged writes are lost`] : []),
  ]
}

/** The median time from the start of a process until its peer has it alive at its new address. */
async function restartMs(
  mesh: TestMesh,
  checkout: string | undefined,
): Promise<Record<'SIGTERM' | 'SIGKILL', number>> {
  const peer = await mesh.start('peer', { checkout })
  const seeds = (await peer.ready()).tcpMultiaddrs.slice(0, 1)
  let node = await mesh.start('node', { checkout, seeds })
  await node.ready()
  await mesh.untilAllSee([peer, node])
  const medianAfter = async (signal: NodeJS.Signals): Promise<number> => {
    const times: number[] = []
    while (times.length < RESTARTS) {
      node.child.kill(signal)
      await node.exited
      const sinceMs = performance.now()
      node = await mesh.start('node', { checkout, seeds })
      const [address] = (await node.ready()).tcpMultiaddrs
      await until('the new run', async () =>
        (await peer.members()).some(({ record }) => record.tcpMultiaddrs[0] === address),
      )
      times.push(Math.round(performance.now() - sinceMs))
    }
    return times.toSorted((one, other) => one - other)[RESTARTS >> 1] ?? NaN
  }
  return { SIGTERM: await medianAfter('SIGTERM'), SIGKILL: await medianAfter('SIGKILL') }
}
