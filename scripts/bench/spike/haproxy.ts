/** HAProxy before PostgreSQL servers. It picks the server with the fewest connections. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { until } from '../../../test/support/processes/nodes.ts'
import { defer } from '../overload/cleanup.ts'
import type { Host } from '../overload/host.ts'

export const haproxyBin = ['/usr/sbin/haproxy', '/usr/local/sbin/haproxy'].find(existsSync) ?? null

export interface HaproxyOptions {
  readonly host?: Host
  /** Applies as far as the system permits. */
  readonly nice?: number
  /** Whether HAProxy checks each server once a second. */
  readonly checksHealth?: boolean
}

/** Returns the port for clients. */
export async function startHaproxy(
  folder: string,
  servers: readonly number[],
  { host, nice = 0, checksHealth = true }: HaproxyOptions = {},
): Promise<number> {
  const port = await freePort()
  const check = checksHealth ? 'check inter 1s fall 2 rise 1 on-marked-down shutdown-sessions' : ''
  const config = join(folder, 'haproxy.cfg')
  await writeFile(
    config,
    `listen copies
  mode tcp
  bind 127.0.0.1:${port}
  timeout connect 1s
  timeout client 1h
  timeout server 1h
  balance leastconn
  option redispatch
  option pgsql-check user mesh
${servers.map((server) => `  server port${server} 127.0.0.1:${server} ${check}\n`).join('')}`,
  )
  const child = spawn('nice', ['-n', `${nice}`, haproxyBin as string, '-db', '-f', config], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const exited = once(child, 'exit')
  defer(async () => {
    child.kill('SIGKILL')
    await exited
  })
  host?.add(child.pid as number)
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    log = (log + text).slice(-10_000)
  })
  await until('HAProxy to start', async () => {
    if (child.exitCode !== null) throw new Error(`HAProxy ended at its start: ${log}`)
    const socket = connect(port, '127.0.0.1')
    return await once(socket, 'connect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy())
  })
  return port
}
