/**
 * Sends messages between two nodes while streams break and the receiver restarts. The sender must
 * always get a true result, and each process must handle messages in order.
 */
import { expect, it } from 'vitest'
import { PRIORITIES } from '../../src/base/core/priority.ts'
import { createRandom, randomInteger } from '../../src/base/core/random.ts'
import type { MeshError } from '../../src/base/errors.ts'
import { settle, turn, VirtualClock } from '../support/clock.ts'
import { MemoryNetwork } from '../support/memory-network.ts'
import { type MessageNode, receiver, startMessageNode } from '../support/message-node.ts'
import { runsOf } from '../support/sweeps.ts'

const SEEDS = runsOf(25)
const STEPS = 120

interface Note {
  readonly id: number
  readonly priority: string
}

/** Returns the broken rules, with the numbers of the messages. */
async function simulate(seed: number): Promise<string[]> {
  const random = createRandom(seed)
  const clock = new VirtualClock()
  const network = new MemoryNetwork({ pieceBytes: 1 + randomInteger(random, 3_000) })
  const sender = await startMessageNode(network, clock, 'a')
  const problems: string[] = []
  const timesHandled = new Map<number, number>()

  const startReceiver = async (): Promise<MessageNode> => {
    const node = await startMessageNode(network, clock, 'b')
    const last = new Map<string, number>()
    const handler = async ({ body: { id, priority } }: { readonly body: Note }) => {
      timesHandled.set(id, (timesHandled.get(id) ?? 0) + 1)
      if (id <= (last.get(priority) ?? 0)) problems.push(`${id} came after ${last.get(priority)}`)
      last.set(priority, id)
      for (let turns = randomInteger(random, 4); turns > 0; turns--) await turn()
      return id
    }
    node.handle('note', handler as never)
    return node
  }

  const check = async (id: number, kind: string, outcome: Promise<unknown>): Promise<void> => {
    const error = await outcome.then(
      () => null,
      (reason: unknown) => reason as MeshError,
    )
    const times = timesHandled.get(id) ?? 0
    if (error === null && times === 0) problems.push(`${kind} ${id} was confirmed, not handled`)
    if (error?.details['handled'] === 'no' && times > 0)
      problems.push(`${kind} ${id} was handled, and reported as not: ${error.message}`)
    if (kind === 'request' && times > 1) problems.push(`request ${id} was handled ${times} times`)
  }

  let node = await startReceiver()
  const outcomes: Array<Promise<void>> = []
  for (let id = 1; id <= STEPS; id++) {
    const priority = PRIORITIES[randomInteger(random, PRIORITIES.length)] ?? 'normal'
    const note = { id, priority, padding: 'x'.repeat(randomInteger(random, 2) * 60_000) }
    const kind = random() < 0.3 ? 'request' : 'send'
    const options = { priority, timeoutMs: 1 + randomInteger(random, 9_000) }
    const outcome = sender.service[kind](receiver('b'), 'note', note, options)
    outcomes.push(check(id, kind, outcome))
    const fate = random()
    if (fate < 0.05) network.cut('b')
    else if (fate < 0.08) {
      node.driver.stop()
      network.remove('b')
      await clock.pass(randomInteger(random, 3_000))
      node = await startReceiver()
    } else if (fate < 0.3) await clock.pass(randomInteger(random, 500))
    else await settle(randomInteger(random, 5))
  }
  await clock.pass(10_000)
  await Promise.all(outcomes)
  return problems
}

it('are handled in order, and never reported wrongly', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) expect([seed, await simulate(seed)]).toEqual([seed, []])
})
