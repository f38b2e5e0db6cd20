/**
 * Changes a strategy, restarts a member and removes it, as a program written against 0.9.0 does.
 * The member runs in `rdb start`, because a node inside a program cannot restart itself.
 */
import { execFile, spawn } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { createNode, type MeshError, type RollingRestartView } from 'reedbase-mesh'

// The program must end by itself to take the other process with it.
const deadline = AbortSignal.timeout(110_000)

async function until(isReached: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isReached())) await sleep(50, null, { signal: deadline })
}

const codeOf = (error: MeshError): string => error.code
const summaryOf = (restart: RollingRestartView | null): string =>
  `${restart?.outcome}, by ${restart?.by}, of ${restart?.nodes.map(({ name }) => name)}`

const rdb = fileURLToPath(new URL('../bin/rdb.js', import.meta.resolve('reedbase-mesh')))
const folder = await mkdtemp(join(tmpdir(), 'operations-'))
await mkdir(join(folder, 'sales'))
await writeFile(join(folder, 'sales/orders.csv'), 'region,amount\nnorth,120\n')

const dataDir = join(folder, 'office')
const node = await createNode({
  name: 'office',
  dataDir,
  listen: '127.0.0.1:0',
  databases: { sales: join(folder, 'sales') },
})

for (const choice of ['round-robin', null]) {
  await node.setStrategy('sales', choice)
  const { strategy } = await node.explain('SELECT 1', { database: 'sales', route: 'prefer-remote' })
  console.log(`strategy ${choice}: ${strategy}`)
}
console.log(`strategy luck: ${await node.setStrategy('sales', 'luck').catch(codeOf)}`)

console.log(`without a group: ${await node.restarts.status().catch(codeOf)}`)
await promisify(execFile)(process.execPath, [rdb, 'coordination:init', '--data-dir', dataDir])
console.log(`before the first restart: ${await node.restarts.status()}`)

const flags = [
  '--name=worker',
  `--data-dir=${join(folder, 'worker')}`,
  '--listen=127.0.0.1:0',
  '--http-listen=off',
  `--seed=${node.tcpMultiaddrs[0]}`,
  // This upgrade lasts as long as the node, so that the program has time to cancel it.
  '--upgrade-command=while kill -0 $PPID; do sleep 0.1; done',
]
const worker = spawn(process.execPath, [rdb, 'start', ...flags], { stdio: 'ignore' })
process.on('exit', () => worker.kill('SIGKILL'))
const stateOfWorker = (): string | undefined =>
  node.members.list().find(({ name }) => name === 'worker')?.state
await until(() => stateOfWorker() === 'alive')

console.log(`restart: ${summaryOf(await node.restarts.start())}`)
await until(async () => (await node.restarts.status())?.outcome !== 'running')
console.log(`restart: ${summaryOf(await node.restarts.status())}`)

const options = { nodes: ['worker'], pauseMs: 500, timeoutMs: 60_000, upgrade: true }
const { pauseMs, upgrade } = await node.restarts.start(options)
console.log(`upgrade: ${upgrade}, with pauses of ${pauseMs} ms`)
console.log(`cancel: ${summaryOf(await node.restarts.cancel())}`)
console.log(`cancel again: ${await node.restarts.cancel().catch(codeOf)}`)

console.log(`remove while alive: ${await node.members.remove('worker').catch(codeOf)}`)
worker.kill('SIGKILL')
await until(() => stateOfWorker() === 'failed')
const { name, wasGone } = await node.members.remove('worker')
console.log(`removed: ${name}, was gone: ${wasGone}`)
console.log(`members: ${node.members.list().map((member) => member.name)}`)

await node.stop('the program is over')
await rm(folder, { recursive: true })

// Prints:
// strategy round-robin: round-robin
// strategy null: nearest
// strategy luck: ERR_OPTION_INVALID
// without a group: ERR_NO_COORDINATION
// before the first restart: null
// restart: running, by office, of worker
// restart: done, by office, of worker
// upgrade: true, with pauses of 500 ms
// cancel: cancelled, by office, of worker
// cancel again: ERR_CANNOT_RESTART
// remove while alive: ERR_MEMBER_ALIVE
// removed: worker, was gone: false
// members: office
