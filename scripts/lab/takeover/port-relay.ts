/**
 * Runs on a host of the lab, and passes connections from a Unix socket on to the PostgreSQL port on
 * that host's loopback. So clients of all hosts run in one process, with one clock, and no cut of
 * the network separates a client from its node.
 */
import { connect, createServer } from 'node:net'

const [path = '', port = ''] = process.argv.slice(2)

createServer((client) => {
  const node = connect({ host: '127.0.0.1', port: Number(port), noDelay: true })
  for (const [from, to] of [
    [client, node],
    [node, client],
  ] as const) {
    from.pipe(to)
    from.on('error', () => to.destroy())
  }
}).listen(path)
// The pipe closes when the lab ends, however it does.
process.stdin.on('end', () => process.exit(0)).resume()
