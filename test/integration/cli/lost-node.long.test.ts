/** Errors of commands whose local node dies, or hangs while it holds its data folder. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import { MeshError } from '../../../src/base/errors.ts'
import { type NodeProcess, startRdb, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let node: NodeProcess
let pid: number

beforeAll(async () => {
  mesh = await TestMesh.create()
})
afterAll(() => mesh.stop())

const start = async (name: string): Promise<void> => {
  node = await mesh.start(name)
  pid = (await node.ready()).pid
}

it('reports a node that dies while it runs queries, before and after the first row', async () => {
  await start('dies')
  // A pinned load, since an overloaded node adds a warning.
  await node.drill(5, 5)
  const counting = 'SELECT count(*) FROM range(100000000000) t(i) WHERE i % 7 = 3'
  const query = (sql: string) => startRdb(['db:query', 'numbers', sql, '--data-dir', node.dataDir])
  const client = await connect({ dataDir: node.dataDir })
  try {
    const rowless = query(counting)
    const streaming = query('SELECT i FROM range(100000000000) t(i)')
    const program = client.query(counting, { database: 'numbers' }).catch((error: unknown) => error)
    await until('all queries to run', async () => (await node.status()).load.inFlight === 3)
    await until('a row', () => streaming.stdoutSoFar() !== '')
    process.kill(pid, 'SIGKILL')
    expect(await rowless.ended).toEqual({
      code: 3,
      stdout: '',
      stderr: `error: the node at ${node.dataDir} ended while the query ran (ERR_NO_NODE)\nnext: Start it again with rdb start; a statement that writes may have taken effect, so check before you send it again.\n`,
    })
    const { code, stderr } = await streaming.ended
    expect(stderr).toMatch(
      /^error: the node at \S+ ended while the query ran, after \d+ rows \(ERR_QUERY_BROKEN\)\nnext: Start it again with rdb start, discard the rows received and send the query again\.\n$/,
    )
    expect(code).toBe(3)
    expect(await program).toMatchObject({
      code: 'ERR_NO_NODE',
      message: `the node at ${node.dataDir} ended while the query ran`,
      details: { started: 'unknown' },
    })
    await expect(client.query('SELECT 1', { database: 'numbers' })).rejects.toMatchObject({
      code: 'ERR_NO_NODE',
    })
  } finally {
    await client.close()
  }
})

describe('a node that hangs', () => {
  beforeAll(async () => {
    await start('hangs')
    process.kill(pid, 'SIGSTOP')
  })
  afterAll(() => {
    process.kill(pid, 'SIGCONT')
  })

  it('fails a query after its timeout, and names the process', async () => {
    const { code, stdout, stderr } = await node.rdb([
      'db:query',
      'numbers',
      'SELECT 1',
      '--timeout',
      '500ms',
    ])
    expect({ code, stdout, stderr }).toEqual({
      code: 4,
      stdout: '',
      stderr: `error: process ${pid} holds the data folder ${node.dataDir} and does not respond within 500 ms (ERR_QUERY_TIMEOUT)\nnext: Check the process with ps -o stat,etime,args -p ${pid}. If it is stopped (T), resume it with kill -CONT ${pid}.\n`,
    })
  })

  it('is named by other commands, which do not suggest starting one', async () => {
    const { code, stderr } = await node.rdb(['members'])
    expect(stderr).toBe(
      `error: process ${pid} holds the data folder ${node.dataDir} and does not respond (ERR_NO_NODE)\nnext: Check the process with ps -o stat,etime,args -p ${pid}. If it is stopped (T), resume it with kill -CONT ${pid}.\n`,
    )
    expect(code).toBe(3)
  })

  it('lets a program cancel its connection attempt', async () => {
    const controller = new AbortController()
    const connecting = connect({
      dataDir: node.dataDir,
      timeoutMs: 60_000,
      signal: controller.signal,
    }).catch((error: unknown) => error)
    controller.abort(new Error('the program has other plans'))
    expect(await connecting).toSatisfy(
      (error) => error instanceof MeshError && error.code === 'ERR_QUERY_CANCELLED',
    )
  })
})
