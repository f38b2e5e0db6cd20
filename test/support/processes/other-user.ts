/** Lets a test that runs as root connect as a Unix user without any rights. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { NetConnectOpts } from 'node:net'
import { onTestFinished } from 'vitest'

const RELAY = `
const net = require('node:net')
process.setgroups([])
process.setgid(54321)
process.setuid(54321)
const server = net.createServer((client) => {
  const target = net.connect(JSON.parse(process.argv[1]))
  for (const [from, to] of [[client, target], [target, client]])
    from.on('error', () => to.destroy()).pipe(to)
})
server.listen(0, '127.0.0.1', () => console.log(String(server.address().port)))`

/** Returns a port on 127.0.0.1 whose connections the other user passes on to the target. */
export async function asOtherUser(target: NetConnectOpts): Promise<number> {
  const relay = spawn(process.execPath, ['-e', RELAY, JSON.stringify(target)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void relay.kill())
  return Number(String(await once(relay.stdout, 'data')))
}
