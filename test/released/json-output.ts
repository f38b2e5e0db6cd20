/** Runs `rdb … --json` with the recorded answers of a released node. */
import type { ClientMessages } from '../../src/index.ts'
import type { ControlExchange } from './control-session.ts'
import { FakeProcess } from './internals.ts'

async function* once(event: unknown): AsyncGenerator<unknown, void, void> {
  yield await Promise.resolve(event)
}

/** Stands for a member `far` that handles every type. */
const messages: ClientMessages = {
  send: () => Promise.resolve(),
  request: <Reply>() => Promise.resolve({ id: 7 } as Reply),
  broadcast: () => Promise.resolve([{ peerId: '12D3KooWfar', name: 'far', error: null }]),
  handle: () => Promise.reject(new Error('no command listens in this test')),
}

/** Returns the first JSON value that the command writes. */
export async function jsonOutput(
  line: string,
  exchanges: readonly ControlExchange[],
): Promise<unknown> {
  const process = new FakeProcess({
    messages,
    control: (request) => {
      const exchange = exchanges.find(
        ({ request: { method }, reply }) => method === request.method && !('error' in reply),
      )
      if (exchange === undefined || 'error' in exchange.reply)
        throw new Error(`no answer to ${request.method} is recorded`)
      return 'event' in exchange.reply ? once(exchange.reply.event) : exchange.reply.result
    },
  })
  const { code, stdout, stderr } = await process.run(...line.split(' '), '--json')
  if (code !== 0) throw new Error(`rdb ${line} --json ended with ${code}: ${stderr}`)
  return JSON.parse(stdout)
}
