/** `npm run bench -- logins`: what a new connection costs, beside the last release. */
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { type AddressInfo, connect, createServer } from 'node:net'
import { cpus } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { buildLastRelease } from '../../test/released/old-version.ts'
import { TestMesh, until } from '../../test/support/processes/nodes.ts'
import { positive, readFlags } from '../flags.ts'
import { medianOf } from '../sim/statistics.ts'
import { showFigure } from './verdict.ts'

const { values: flags } = readFlags(
  `npm run bench -- logins [flags]

Times new connections to this build and to the last release, in turns.

  --rounds N   logins of each kind at each node (300)
  --sockets N  idle TCP sockets that the host has meanwhile (2)`,
  {
    options: {
      rounds: { type: 'string', default: '300' },
      sockets: { type: 'string', default: '2' },
    },
  },
)
const rounds = positive('--rounds', flags.rounds)
const [host, password] = ['127.0.0.1', 'the password of the bench']

await using cleanUp = new AsyncDisposableStack()
const mesh = await TestMesh.create()
cleanUp.defer(() => mesh.stop())

async function logIn(config: pg.ClientConfig): Promise<void> {
  const client = new pg.Client({ host, user: 'ann', database: 'numbers', ...config })
  await client.connect()
  await client.end()
}

async function request(url: string, headers: Record<string, string> = {}): Promise<void> {
  await new Promise((resolve, reject) => {
    get(`${url}/api/v1/alerts`, { agent: false, headers }, (response) => {
      if (response.statusCode === 200) response.resume().on('end', resolve)
      else reject(new Error(`the node answered ${response.statusCode}`))
    }).on('error', reject)
  })
}

async function startNode(name: string, checkout: string | undefined) {
  const folder = join(mesh.folder, `${name}-socket`)
  await mkdir(folder)
  const args = ['--http-listen', `${host}:0`, '--postgres-listen', `${host}:0`]
  const node = await mesh.start(name, {
    checkout,
    args: [...args, '--postgres-socket-dir', folder],
  })
  await node.ready()
  const address = await until('the ports', async () => (await node.status()).postgres)
  return {
    node,
    folder,
    port: Number(address.split(':')[1]),
    url: (await node.status()).http ?? '',
  }
}

/** Returns the kinds of login at one build. A node with secrets demands them, so there are two. */
async function kindsAt(name: string, checkout?: string) {
  const [open, closed] = [await startNode(name, checkout), await startNode(`${name}2`, checkout)]
  const file = join(mesh.folder, 'password')
  await writeFile(file, password, { mode: 0o600 })
  await closed.node.rdb(['users:add', 'ann', '--password-file', file])
  const token = (await closed.node.rdb(['tokens:add', 'ann'])).stdout.trim()
  return {
    'PostgreSQL, a password': () => logIn({ port: closed.port, password }),
    'PostgreSQL, the Unix socket': () => logIn({ port: open.port, host: open.folder }),
    'PostgreSQL, no secret': () => logIn({ port: open.port }),
    'HTTP, a token': () => request(closed.url, { authorization: `Bearer ${token}` }),
    'HTTP, no secret': () => request(open.url),
  }
}

const builds = [await kindsAt('today'), await kindsAt('released', await buildLastRelease())]
const idle = createServer((socket) => socket.unref()).unref()
await once(idle.listen(0, host), 'listening')
for (let open = 0; open < positive('--sockets', flags.sockets); open += 2) {
  const socket = connect((idle.address() as AddressInfo).port, host)
  cleanUp.defer(() => void socket.destroy())
  await once(socket, 'connect')
}

process.stdout.write(
  `Medians in ms. Node ${process.version} on ${cpus().length} × ${cpus()[0]?.model}\n`,
)
for (const kind of Object.keys(builds[0] ?? {}) as Array<keyof (typeof builds)[number]>) {
  const turns = builds.map((kinds) => ({ logIn: kinds[kind], takenMs: [] as number[] }))
  for (let round = -rounds; round < rounds; round++)
    for (const turn of round % 2 === 0 ? turns : turns.toReversed()) {
      const startMs = performance.now()
      await turn.logIn()
      if (round >= 0) turn.takenMs.push(performance.now() - startMs)
    }
  const [today, released] = turns.map(({ takenMs }) => showFigure(medianOf(takenMs)))
  process.stdout.write(`${kind}: ${today}, the last release ${released}\n`)
}
