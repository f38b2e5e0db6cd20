/** The mesh around one driver of takeover: agreed values in a map, and scripted peers. */
import { MeshError } from '../../../../../src/base/errors.ts'
import type {
  NamedNode,
  WriterRecord,
} from '../../../../../src/databases/replication/takeover/core/record.ts'
import type { Contender } from '../../../../../src/databases/replication/takeover/core/succession.ts'
import { answerOn } from '../../../../../src/databases/replication/takeover/sync-link.ts'
import type { Answer, Question } from '../../../../../src/databases/replication/takeover/wire.ts'
import { done, DriverClock, hangs } from '../../../../support/drivers.ts'
import { createRecordingLog } from '../../../../support/log.ts'
import { memoryStreamPair } from '../../../../support/memory-byte-stream.ts'

export const noQuorum = (): Promise<never> =>
  Promise.reject(new MeshError('ERR_NO_COORDINATION', 'no quorum answers'))

export class FakeMesh {
  readonly self: NamedNode
  readonly clock = new DriverClock()
  readonly log = createRecordingLog()
  /** Runs before each request to coordination, which it may delay or fail. */
  reach: () => Promise<void> = done
  answer: (peerId: string, question: Question) => Promise<Answer> = hangs
  others: Array<NamedNode & Partial<Contender>> = []
  openStreams = 0
  coordination = (): string => 'open'
  lackOfVoters = (): string | null => null
  voters = (): string[] => []
  yieldLead = (): boolean => false
  statusOf = (_peerId: string): string => 'up'
  sourceInUse = (): string | null => null
  readonly #values = new Map<string, { key: string; value: string; version: number }>()
  #version = 0

  readonly agreement = {
    values: async (prefix: string) => {
      await this.reach()
      return [...this.#values.values()].filter(({ key }) => key.startsWith(prefix))
    },
    change: async ({
      key,
      value,
      ifVersion,
    }: {
      key: string
      value: string
      ifVersion: number
    }) => {
      await this.reach()
      if (ifVersion !== (this.#values.get(key)?.version ?? 0))
        throw new MeshError('ERR_VALUE_CHANGED', `${key} has another version`)
      this.#values.set(key, { key, value, version: ++this.#version })
      return this.#version
    },
  }

  readonly streams = {
    openDirect: (peerId: string) => {
      const { a, b } = memoryStreamPair()
      this.openStreams++
      answerOn(b, {
        answer: ({ message }) => this.answer(peerId, message),
        onDropped: () => undefined,
        onEnded: () => this.openStreams--,
      })
      return Promise.resolve(a)
    },
  }

  constructor(self: NamedNode) {
    this.self = self
  }

  /** Returns the writer's record of the database `shop` with this identity. */
  get(identity = '1'): WriterRecord | null {
    return JSON.parse(
      this.#values.get(`writers/shop/${identity}`)?.value ?? 'null',
    ) as WriterRecord | null
  }

  put(record: WriterRecord, identity = '1'): void {
    const key = `writers/shop/${identity}`
    this.#values.set(key, { key, value: JSON.stringify(record), version: ++this.#version })
  }

  followers(): Array<NamedNode & Contender> {
    return this.others.map((other) => ({ ...this.contender(), ...other }))
  }

  contender(): Contender {
    return { peerId: this.self.peerId, capacity: 1, roundTripMs: 1 }
  }

  mayTakeWrites(): boolean {
    return true
  }
}
