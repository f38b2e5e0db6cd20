// Generated from ../query.proto by `npm run generate -- codecs`. Do not edit.
import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

export interface Frame {
  request?: Request
  response?: Response
  batch?: Batch
  end?: End
  failure?: Failure
  credit?: Credit
  cancel?: Cancel
  attach?: Attach
  hello?: Hello
  writing?: number
}

export namespace Frame {
  let _codec: Codec<Frame>

  export const codec = (): Codec<Frame> => {
    if (_codec == null) {
      _codec = message<Frame>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.request != null) {
          w.uint32(10)
          Request.codec().encode(obj.request, w)
        }

        if (obj.response != null) {
          w.uint32(18)
          Response.codec().encode(obj.response, w)
        }

        if (obj.batch != null) {
          w.uint32(26)
          Batch.codec().encode(obj.batch, w)
        }

        if (obj.end != null) {
          w.uint32(34)
          End.codec().encode(obj.end, w)
        }

        if (obj.failure != null) {
          w.uint32(42)
          Failure.codec().encode(obj.failure, w)
        }

        if (obj.credit != null) {
          w.uint32(50)
          Credit.codec().encode(obj.credit, w)
        }

        if (obj.cancel != null) {
          w.uint32(58)
          Cancel.codec().encode(obj.cancel, w)
        }

        if (obj.attach != null) {
          w.uint32(66)
          Attach.codec().encode(obj.attach, w)
        }

        if (obj.hello != null) {
          w.uint32(74)
          Hello.codec().encode(obj.hello, w)
        }

        if (obj.writing != null) {
          w.uint32(80)
          w.uint32(obj.writing)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {}

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.request = Request.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.request
              } as object)
              break
            }
            case 2: {
              obj.response = Response.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.response
              } as object)
              break
            }
            case 3: {
              obj.batch = Batch.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.batch
              } as object)
              break
            }
            case 4: {
              obj.end = End.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.end
              } as object)
              break
            }
            case 5: {
              obj.failure = Failure.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.failure
              } as object)
              break
            }
            case 6: {
              obj.credit = Credit.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.credit
              } as object)
              break
            }
            case 7: {
              obj.cancel = Cancel.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.cancel
              } as object)
              break
            }
            case 8: {
              obj.attach = Attach.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.attach
              } as object)
              break
            }
            case 9: {
              obj.hello = Hello.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.hello
              } as object)
              break
            }
            case 10: {
              obj.writing = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }

  export function encode (obj: Partial<Frame>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Frame.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Frame>): Frame {
    return decodeMessage(buf, Frame.codec(), opts)
  }
}

export interface Hello {
  wireVersion: number
  token: Uint8Array<ArrayBuffer>
  inFlightMax: number
  requestBytesMax?: number
  reportsOutcomes?: boolean
}

export namespace Hello {
  let _codec: Codec<Hello>

  export const codec = (): Codec<Hello> => {
    if (_codec == null) {
      _codec = message<Hello>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.wireVersion != null && obj.wireVersion !== 0)) {
          w.uint32(8)
          w.uint32(obj.wireVersion)
        }

        if ((obj.token != null && obj.token.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.token)
        }

        if ((obj.inFlightMax != null && obj.inFlightMax !== 0)) {
          w.uint32(24)
          w.uint32(obj.inFlightMax)
        }

        if (obj.requestBytesMax != null) {
          w.uint32(32)
          w.uint32(obj.requestBytesMax)
        }

        if (obj.reportsOutcomes != null) {
          w.uint32(40)
          w.bool(obj.reportsOutcomes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          wireVersion: 0,
          token: new Uint8Array(0),
          inFlightMax: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.wireVersion = reader.uint32()
              break
            }
            case 2: {
              obj.token = reader.bytes()
              break
            }
            case 3: {
              obj.inFlightMax = reader.uint32()
              break
            }
            case 4: {
              obj.requestBytesMax = reader.uint32()
              break
            }
            case 5: {
              obj.reportsOutcomes = reader.bool()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Value {
  isNull?: boolean
  boolean?: boolean
  number?: number
  integer?: string
  text?: string
  blob?: Uint8Array<ArrayBuffer>
  dateMs?: number
  compound?: Uint8Array<ArrayBuffer>
}

export namespace Value {
  let _codec: Codec<Value>

  export const codec = (): Codec<Value> => {
    if (_codec == null) {
      _codec = message<Value>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.isNull != null) {
          w.uint32(8)
          w.bool(obj.isNull)
        }

        if (obj.boolean != null) {
          w.uint32(16)
          w.bool(obj.boolean)
        }

        if (obj.number != null) {
          w.uint32(25)
          w.double(obj.number)
        }

        if (obj.integer != null) {
          w.uint32(34)
          w.string(obj.integer)
        }

        if (obj.text != null) {
          w.uint32(42)
          w.string(obj.text)
        }

        if (obj.blob != null) {
          w.uint32(50)
          w.bytes(obj.blob)
        }

        if (obj.dateMs != null) {
          w.uint32(57)
          w.double(obj.dateMs)
        }

        if (obj.compound != null) {
          w.uint32(66)
          w.bytes(obj.compound)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {}

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.isNull = reader.bool()
              break
            }
            case 2: {
              obj.boolean = reader.bool()
              break
            }
            case 3: {
              obj.number = reader.double()
              break
            }
            case 4: {
              obj.integer = reader.string()
              break
            }
            case 5: {
              obj.text = reader.string()
              break
            }
            case 6: {
              obj.blob = reader.bytes()
              break
            }
            case 7: {
              obj.dateMs = reader.double()
              break
            }
            case 8: {
              obj.compound = reader.bytes()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }

  export function encode (obj: Partial<Value>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Value.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Value>): Value {
    return decodeMessage(buf, Value.codec(), opts)
  }
}

export interface Request {
  id: number
  database: string
  sql: string
  parameters: Value[]
  access: number
  priority: number
  timeoutMs: number
  visited: string[]
  explain: boolean
  credit: number
  lastResort: boolean
  finalPeerId: string
  hints: string
  transaction: Uint8Array<ArrayBuffer>
  transactionStep: number
  compressions?: number
  traceparent?: string
  formats?: number
  after?: string
  timeZone?: string
  dividesIntegers?: boolean
  isReadOnly?: boolean
  outwaitsPause?: boolean
  expectsPrimary?: boolean
  lockTimeoutMs?: number
  clientSql?: string
  isStep?: boolean
}

export namespace Request {
  let _codec: Codec<Request>

  export const codec = (): Codec<Request> => {
    if (_codec == null) {
      _codec = message<Request>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if ((obj.database != null && obj.database !== '')) {
          w.uint32(18)
          w.string(obj.database)
        }

        if ((obj.sql != null && obj.sql !== '')) {
          w.uint32(26)
          w.string(obj.sql)
        }

        if (obj.parameters != null && obj.parameters.length > 0) {
          for (const value of obj.parameters) {
            w.uint32(34)
            Value.codec().encode(value, w)
          }
        }

        if ((obj.access != null && obj.access !== 0)) {
          w.uint32(40)
          w.uint32(obj.access)
        }

        if ((obj.priority != null && obj.priority !== 0)) {
          w.uint32(48)
          w.uint32(obj.priority)
        }

        if ((obj.timeoutMs != null && obj.timeoutMs !== 0)) {
          w.uint32(57)
          w.double(obj.timeoutMs)
        }

        if (obj.visited != null && obj.visited.length > 0) {
          for (const value of obj.visited) {
            w.uint32(66)
            w.string(value)
          }
        }

        if ((obj.explain != null && obj.explain !== false)) {
          w.uint32(72)
          w.bool(obj.explain)
        }

        if ((obj.credit != null && obj.credit !== 0)) {
          w.uint32(80)
          w.uint32(obj.credit)
        }

        if ((obj.lastResort != null && obj.lastResort !== false)) {
          w.uint32(88)
          w.bool(obj.lastResort)
        }

        if ((obj.finalPeerId != null && obj.finalPeerId !== '')) {
          w.uint32(98)
          w.string(obj.finalPeerId)
        }

        if ((obj.hints != null && obj.hints !== '')) {
          w.uint32(106)
          w.string(obj.hints)
        }

        if ((obj.transaction != null && obj.transaction.byteLength > 0)) {
          w.uint32(114)
          w.bytes(obj.transaction)
        }

        if ((obj.transactionStep != null && obj.transactionStep !== 0)) {
          w.uint32(120)
          w.uint32(obj.transactionStep)
        }

        if (obj.compressions != null) {
          w.uint32(128)
          w.uint32(obj.compressions)
        }

        if (obj.traceparent != null) {
          w.uint32(138)
          w.string(obj.traceparent)
        }

        if (obj.formats != null) {
          w.uint32(144)
          w.uint32(obj.formats)
        }

        if (obj.after != null) {
          w.uint32(154)
          w.string(obj.after)
        }

        if (obj.timeZone != null) {
          w.uint32(162)
          w.string(obj.timeZone)
        }

        if (obj.dividesIntegers != null) {
          w.uint32(168)
          w.bool(obj.dividesIntegers)
        }

        if (obj.isReadOnly != null) {
          w.uint32(176)
          w.bool(obj.isReadOnly)
        }

        if (obj.outwaitsPause != null) {
          w.uint32(184)
          w.bool(obj.outwaitsPause)
        }

        if (obj.expectsPrimary != null) {
          w.uint32(192)
          w.bool(obj.expectsPrimary)
        }

        if (obj.lockTimeoutMs != null) {
          w.uint32(200)
          w.uint32(obj.lockTimeoutMs)
        }

        if (obj.clientSql != null) {
          w.uint32(210)
          w.string(obj.clientSql)
        }

        if (obj.isStep != null) {
          w.uint32(216)
          w.bool(obj.isStep)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0,
          database: '',
          sql: '',
          parameters: [],
          access: 0,
          priority: 0,
          timeoutMs: 0,
          visited: [],
          explain: false,
          credit: 0,
          lastResort: false,
          finalPeerId: '',
          hints: '',
          transaction: new Uint8Array(0),
          transactionStep: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            case 2: {
              obj.database = reader.string()
              break
            }
            case 3: {
              obj.sql = reader.string()
              break
            }
            case 4: {
              if (opts.limits?.parameters != null && obj.parameters.length === opts.limits.parameters) {
                throw new MaxLengthError('Decode error - repeated field "parameters" had too many elements')
              }

              obj.parameters.push(Value.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.parameters$
              } as object))
              break
            }
            case 5: {
              obj.access = reader.uint32()
              break
            }
            case 6: {
              obj.priority = reader.uint32()
              break
            }
            case 7: {
              obj.timeoutMs = reader.double()
              break
            }
            case 8: {
              if (opts.limits?.visited != null && obj.visited.length === opts.limits.visited) {
                throw new MaxLengthError('Decode error - repeated field "visited" had too many elements')
              }

              obj.visited.push(reader.string())
              break
            }
            case 9: {
              obj.explain = reader.bool()
              break
            }
            case 10: {
              obj.credit = reader.uint32()
              break
            }
            case 11: {
              obj.lastResort = reader.bool()
              break
            }
            case 12: {
              obj.finalPeerId = reader.string()
              break
            }
            case 13: {
              obj.hints = reader.string()
              break
            }
            case 14: {
              obj.transaction = reader.bytes()
              break
            }
            case 15: {
              obj.transactionStep = reader.uint32()
              break
            }
            case 16: {
              obj.compressions = reader.uint32()
              break
            }
            case 17: {
              obj.traceparent = reader.string()
              break
            }
            case 18: {
              obj.formats = reader.uint32()
              break
            }
            case 19: {
              obj.after = reader.string()
              break
            }
            case 20: {
              obj.timeZone = reader.string()
              break
            }
            case 21: {
              obj.dividesIntegers = reader.bool()
              break
            }
            case 22: {
              obj.isReadOnly = reader.bool()
              break
            }
            case 23: {
              obj.outwaitsPause = reader.bool()
              break
            }
            case 24: {
              obj.expectsPrimary = reader.bool()
              break
            }
            case 25: {
              obj.lockTimeoutMs = reader.uint32()
              break
            }
            case 26: {
              obj.clientSql = reader.string()
              break
            }
            case 27: {
              obj.isStep = reader.bool()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface FailedAttempt {
  peerId: string
  name: string
  code: string
  message: string
}

export namespace FailedAttempt {
  let _codec: Codec<FailedAttempt>

  export const codec = (): Codec<FailedAttempt> => {
    if (_codec == null) {
      _codec = message<FailedAttempt>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(18)
          w.string(obj.name)
        }

        if ((obj.code != null && obj.code !== '')) {
          w.uint32(26)
          w.string(obj.code)
        }

        if ((obj.message != null && obj.message !== '')) {
          w.uint32(34)
          w.string(obj.message)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          name: '',
          code: '',
          message: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
              break
            }
            case 2: {
              obj.name = reader.string()
              break
            }
            case 3: {
              obj.code = reader.string()
              break
            }
            case 4: {
              obj.message = reader.string()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Candidate {
  peerId: string
  name: string
  latencyMs?: number
  cpuPercent?: number
  memoryPercent?: number
  inFlight: number
  score?: number
  verdict: number
  expectedCost?: number
  pricePerGb?: number
  pricePerSecond?: number
}

export namespace Candidate {
  let _codec: Codec<Candidate>

  export const codec = (): Codec<Candidate> => {
    if (_codec == null) {
      _codec = message<Candidate>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(18)
          w.string(obj.name)
        }

        if (obj.latencyMs != null) {
          w.uint32(25)
          w.double(obj.latencyMs)
        }

        if (obj.cpuPercent != null) {
          w.uint32(33)
          w.double(obj.cpuPercent)
        }

        if (obj.memoryPercent != null) {
          w.uint32(41)
          w.double(obj.memoryPercent)
        }

        if ((obj.inFlight != null && obj.inFlight !== 0)) {
          w.uint32(48)
          w.uint32(obj.inFlight)
        }

        if (obj.score != null) {
          w.uint32(57)
          w.double(obj.score)
        }

        if ((obj.verdict != null && obj.verdict !== 0)) {
          w.uint32(64)
          w.uint32(obj.verdict)
        }

        if (obj.expectedCost != null) {
          w.uint32(73)
          w.double(obj.expectedCost)
        }

        if (obj.pricePerGb != null) {
          w.uint32(81)
          w.double(obj.pricePerGb)
        }

        if (obj.pricePerSecond != null) {
          w.uint32(89)
          w.double(obj.pricePerSecond)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          name: '',
          inFlight: 0,
          verdict: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
              break
            }
            case 2: {
              obj.name = reader.string()
              break
            }
            case 3: {
              obj.latencyMs = reader.double()
              break
            }
            case 4: {
              obj.cpuPercent = reader.double()
              break
            }
            case 5: {
              obj.memoryPercent = reader.double()
              break
            }
            case 6: {
              obj.inFlight = reader.uint32()
              break
            }
            case 7: {
              obj.score = reader.double()
              break
            }
            case 8: {
              obj.verdict = reader.uint32()
              break
            }
            case 9: {
              obj.expectedCost = reader.double()
              break
            }
            case 10: {
              obj.pricePerGb = reader.double()
              break
            }
            case 11: {
              obj.pricePerSecond = reader.double()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Route {
  decision: number
  executedByPeerId: string
  executedByName: string
  latencyMs?: number
  reason: string
  strategy: string
  failedAttempts: FailedAttempt[]
  candidates: Candidate[]
  decisionUs: number
  price?: RoutePrice
  transport?: string
}

export namespace Route {
  let _codec: Codec<Route>

  export const codec = (): Codec<Route> => {
    if (_codec == null) {
      _codec = message<Route>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.decision != null && obj.decision !== 0)) {
          w.uint32(8)
          w.uint32(obj.decision)
        }

        if ((obj.executedByPeerId != null && obj.executedByPeerId !== '')) {
          w.uint32(18)
          w.string(obj.executedByPeerId)
        }

        if ((obj.executedByName != null && obj.executedByName !== '')) {
          w.uint32(26)
          w.string(obj.executedByName)
        }

        if (obj.latencyMs != null) {
          w.uint32(33)
          w.double(obj.latencyMs)
        }

        if ((obj.reason != null && obj.reason !== '')) {
          w.uint32(42)
          w.string(obj.reason)
        }

        if ((obj.strategy != null && obj.strategy !== '')) {
          w.uint32(50)
          w.string(obj.strategy)
        }

        if (obj.failedAttempts != null && obj.failedAttempts.length > 0) {
          for (const value of obj.failedAttempts) {
            w.uint32(58)
            FailedAttempt.codec().encode(value, w)
          }
        }

        if (obj.candidates != null && obj.candidates.length > 0) {
          for (const value of obj.candidates) {
            w.uint32(66)
            Candidate.codec().encode(value, w)
          }
        }

        if ((obj.decisionUs != null && obj.decisionUs !== 0)) {
          w.uint32(73)
          w.double(obj.decisionUs)
        }

        if (obj.price != null) {
          w.uint32(82)
          RoutePrice.codec().encode(obj.price, w)
        }

        if (obj.transport != null) {
          w.uint32(90)
          w.string(obj.transport)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          decision: 0,
          executedByPeerId: '',
          executedByName: '',
          reason: '',
          strategy: '',
          failedAttempts: [],
          candidates: [],
          decisionUs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.decision = reader.uint32()
              break
            }
            case 2: {
              obj.executedByPeerId = reader.string()
              break
            }
            case 3: {
              obj.executedByName = reader.string()
              break
            }
            case 4: {
              obj.latencyMs = reader.double()
              break
            }
            case 5: {
              obj.reason = reader.string()
              break
            }
            case 6: {
              obj.strategy = reader.string()
              break
            }
            case 7: {
              if (opts.limits?.failedAttempts != null && obj.failedAttempts.length === opts.limits.failedAttempts) {
                throw new MaxLengthError('Decode error - repeated field "failedAttempts" had too many elements')
              }

              obj.failedAttempts.push(FailedAttempt.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.failedAttempts$
              } as object))
              break
            }
            case 8: {
              if (opts.limits?.candidates != null && obj.candidates.length === opts.limits.candidates) {
                throw new MaxLengthError('Decode error - repeated field "candidates" had too many elements')
              }

              obj.candidates.push(Candidate.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.candidates$
              } as object))
              break
            }
            case 9: {
              obj.decisionUs = reader.double()
              break
            }
            case 10: {
              obj.price = RoutePrice.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.price
              } as object)
              break
            }
            case 11: {
              obj.transport = reader.string()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }

  export function encode (obj: Partial<Route>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Route.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Route>): Route {
    return decodeMessage(buf, Route.codec(), opts)
  }
}

export interface RoutePrice {
  expectedCost: number
  expectedSaving: number
}

export namespace RoutePrice {
  let _codec: Codec<RoutePrice>

  export const codec = (): Codec<RoutePrice> => {
    if (_codec == null) {
      _codec = message<RoutePrice>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.expectedCost != null && obj.expectedCost !== 0)) {
          w.uint32(9)
          w.double(obj.expectedCost)
        }

        if ((obj.expectedSaving != null && obj.expectedSaving !== 0)) {
          w.uint32(17)
          w.double(obj.expectedSaving)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          expectedCost: 0,
          expectedSaving: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.expectedCost = reader.double()
              break
            }
            case 2: {
              obj.expectedSaving = reader.double()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Load {
  cpuPercent: number
  memoryPercent: number
  inFlight: number
  overloaded: boolean
  drill: boolean
  sequence: number
  serviceCode: number
}

export namespace Load {
  let _codec: Codec<Load>

  export const codec = (): Codec<Load> => {
    if (_codec == null) {
      _codec = message<Load>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cpuPercent != null && obj.cpuPercent !== 0)) {
          w.uint32(9)
          w.double(obj.cpuPercent)
        }

        if ((obj.memoryPercent != null && obj.memoryPercent !== 0)) {
          w.uint32(17)
          w.double(obj.memoryPercent)
        }

        if ((obj.inFlight != null && obj.inFlight !== 0)) {
          w.uint32(24)
          w.uint32(obj.inFlight)
        }

        if ((obj.overloaded != null && obj.overloaded !== false)) {
          w.uint32(32)
          w.bool(obj.overloaded)
        }

        if ((obj.drill != null && obj.drill !== false)) {
          w.uint32(40)
          w.bool(obj.drill)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(49)
          w.double(obj.sequence)
        }

        if ((obj.serviceCode != null && obj.serviceCode !== 0)) {
          w.uint32(56)
          w.uint32(obj.serviceCode)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          cpuPercent: 0,
          memoryPercent: 0,
          inFlight: 0,
          overloaded: false,
          drill: false,
          sequence: 0,
          serviceCode: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.cpuPercent = reader.double()
              break
            }
            case 2: {
              obj.memoryPercent = reader.double()
              break
            }
            case 3: {
              obj.inFlight = reader.uint32()
              break
            }
            case 4: {
              obj.overloaded = reader.bool()
              break
            }
            case 5: {
              obj.drill = reader.bool()
              break
            }
            case 6: {
              obj.sequence = reader.double()
              break
            }
            case 7: {
              obj.serviceCode = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Part {
  rows: number
  data: Uint8Array<ArrayBuffer>
  rawBytes?: number
}

export namespace Part {
  let _codec: Codec<Part>

  export const codec = (): Codec<Part> => {
    if (_codec == null) {
      _codec = message<Part>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.rows != null && obj.rows !== 0)) {
          w.uint32(8)
          w.uint32(obj.rows)
        }

        if ((obj.data != null && obj.data.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.data)
        }

        if (obj.rawBytes != null) {
          w.uint32(24)
          w.uint32(obj.rawBytes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          rows: 0,
          data: new Uint8Array(0)
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.rows = reader.uint32()
              break
            }
            case 2: {
              obj.data = reader.bytes()
              break
            }
            case 3: {
              obj.rawBytes = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Response {
  id: number
  format: number
  header: Uint8Array<ArrayBuffer>
  route?: Route
  parts: Part[]
  end?: End
  compression?: number
  warnings?: Warnings
}

export namespace Response {
  let _codec: Codec<Response>

  export const codec = (): Codec<Response> => {
    if (_codec == null) {
      _codec = message<Response>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if ((obj.format != null && obj.format !== 0)) {
          w.uint32(16)
          w.uint32(obj.format)
        }

        if ((obj.header != null && obj.header.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.header)
        }

        if (obj.route != null) {
          w.uint32(34)
          Route.codec().encode(obj.route, w)
        }

        if (obj.parts != null && obj.parts.length > 0) {
          for (const value of obj.parts) {
            w.uint32(42)
            Part.codec().encode(value, w)
          }
        }

        if (obj.end != null) {
          w.uint32(50)
          End.codec().encode(obj.end, w)
        }

        if (obj.compression != null) {
          w.uint32(56)
          w.uint32(obj.compression)
        }

        if (obj.warnings != null) {
          w.uint32(66)
          Warnings.codec().encode(obj.warnings, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0,
          format: 0,
          header: new Uint8Array(0),
          parts: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            case 2: {
              obj.format = reader.uint32()
              break
            }
            case 3: {
              obj.header = reader.bytes()
              break
            }
            case 4: {
              obj.route = Route.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.route
              } as object)
              break
            }
            case 5: {
              if (opts.limits?.parts != null && obj.parts.length === opts.limits.parts) {
                throw new MaxLengthError('Decode error - repeated field "parts" had too many elements')
              }

              obj.parts.push(Part.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.parts$
              } as object))
              break
            }
            case 6: {
              obj.end = End.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.end
              } as object)
              break
            }
            case 7: {
              obj.compression = reader.uint32()
              break
            }
            case 8: {
              obj.warnings = Warnings.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.warnings
              } as object)
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Warnings {
  items: Warning[]
}

export namespace Warnings {
  let _codec: Codec<Warnings>

  export const codec = (): Codec<Warnings> => {
    if (_codec == null) {
      _codec = message<Warnings>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.items != null && obj.items.length > 0) {
          for (const value of obj.items) {
            w.uint32(10)
            Warning.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          items: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.items != null && obj.items.length === opts.limits.items) {
                throw new MaxLengthError('Decode error - repeated field "items" had too many elements')
              }

              obj.items.push(Warning.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.items$
              } as object))
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }

  export function encode (obj: Partial<Warnings>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Warnings.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Warnings>): Warnings {
    return decodeMessage(buf, Warnings.codec(), opts)
  }
}

export interface Warning {
  table?: string
  kind: string
  message: string
  nextStep?: string
  file?: string
  line?: number
  column?: string
  count?: number
}

export namespace Warning {
  let _codec: Codec<Warning>

  export const codec = (): Codec<Warning> => {
    if (_codec == null) {
      _codec = message<Warning>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.table != null) {
          w.uint32(10)
          w.string(obj.table)
        }

        if ((obj.kind != null && obj.kind !== '')) {
          w.uint32(18)
          w.string(obj.kind)
        }

        if ((obj.message != null && obj.message !== '')) {
          w.uint32(26)
          w.string(obj.message)
        }

        if (obj.nextStep != null) {
          w.uint32(34)
          w.string(obj.nextStep)
        }

        if (obj.file != null) {
          w.uint32(42)
          w.string(obj.file)
        }

        if (obj.line != null) {
          w.uint32(49)
          w.double(obj.line)
        }

        if (obj.column != null) {
          w.uint32(58)
          w.string(obj.column)
        }

        if (obj.count != null) {
          w.uint32(64)
          w.uint32(obj.count)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: '',
          message: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.table = reader.string()
              break
            }
            case 2: {
              obj.kind = reader.string()
              break
            }
            case 3: {
              obj.message = reader.string()
              break
            }
            case 4: {
              obj.nextStep = reader.string()
              break
            }
            case 5: {
              obj.file = reader.string()
              break
            }
            case 6: {
              obj.line = reader.double()
              break
            }
            case 7: {
              obj.column = reader.string()
              break
            }
            case 8: {
              obj.count = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Batch {
  id: number
  rows: number
  data: Uint8Array<ArrayBuffer>
  more: boolean
  rawBytes?: number
}

export namespace Batch {
  let _codec: Codec<Batch>

  export const codec = (): Codec<Batch> => {
    if (_codec == null) {
      _codec = message<Batch>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if ((obj.rows != null && obj.rows !== 0)) {
          w.uint32(16)
          w.uint32(obj.rows)
        }

        if ((obj.data != null && obj.data.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.data)
        }

        if ((obj.more != null && obj.more !== false)) {
          w.uint32(32)
          w.bool(obj.more)
        }

        if (obj.rawBytes != null) {
          w.uint32(40)
          w.uint32(obj.rawBytes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0,
          rows: 0,
          data: new Uint8Array(0),
          more: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            case 2: {
              obj.rows = reader.uint32()
              break
            }
            case 3: {
              obj.data = reader.bytes()
              break
            }
            case 4: {
              obj.more = reader.bool()
              break
            }
            case 5: {
              obj.rawBytes = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface End {
  id: number
  rows: number
  engineMs: number
  load?: Load
  inFlight: number
  position?: string
}

export namespace End {
  let _codec: Codec<End>

  export const codec = (): Codec<End> => {
    if (_codec == null) {
      _codec = message<End>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if ((obj.rows != null && obj.rows !== 0)) {
          w.uint32(17)
          w.double(obj.rows)
        }

        if ((obj.engineMs != null && obj.engineMs !== 0)) {
          w.uint32(25)
          w.double(obj.engineMs)
        }

        if (obj.load != null) {
          w.uint32(34)
          Load.codec().encode(obj.load, w)
        }

        if ((obj.inFlight != null && obj.inFlight !== 0)) {
          w.uint32(40)
          w.uint32(obj.inFlight)
        }

        if (obj.position != null) {
          w.uint32(50)
          w.string(obj.position)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0,
          rows: 0,
          engineMs: 0,
          inFlight: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            case 2: {
              obj.rows = reader.double()
              break
            }
            case 3: {
              obj.engineMs = reader.double()
              break
            }
            case 4: {
              obj.load = Load.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.load
              } as object)
              break
            }
            case 5: {
              obj.inFlight = reader.uint32()
              break
            }
            case 6: {
              obj.position = reader.string()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Failure {
  id: number
  code: string
  message: string
  nextStep: string
  details: string
  started: boolean
  exactCode?: string
}

export namespace Failure {
  let _codec: Codec<Failure>

  export const codec = (): Codec<Failure> => {
    if (_codec == null) {
      _codec = message<Failure>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if ((obj.code != null && obj.code !== '')) {
          w.uint32(18)
          w.string(obj.code)
        }

        if ((obj.message != null && obj.message !== '')) {
          w.uint32(26)
          w.string(obj.message)
        }

        if ((obj.nextStep != null && obj.nextStep !== '')) {
          w.uint32(34)
          w.string(obj.nextStep)
        }

        if ((obj.details != null && obj.details !== '')) {
          w.uint32(42)
          w.string(obj.details)
        }

        if ((obj.started != null && obj.started !== false)) {
          w.uint32(48)
          w.bool(obj.started)
        }

        if (obj.exactCode != null) {
          w.uint32(58)
          w.string(obj.exactCode)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0,
          code: '',
          message: '',
          nextStep: '',
          details: '',
          started: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            case 2: {
              obj.code = reader.string()
              break
            }
            case 3: {
              obj.message = reader.string()
              break
            }
            case 4: {
              obj.nextStep = reader.string()
              break
            }
            case 5: {
              obj.details = reader.string()
              break
            }
            case 6: {
              obj.started = reader.bool()
              break
            }
            case 7: {
              obj.exactCode = reader.string()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }

  export function encode (obj: Partial<Failure>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Failure.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Failure>): Failure {
    return decodeMessage(buf, Failure.codec(), opts)
  }
}

export interface Credit {
  id: number
  bytes: number
}

export namespace Credit {
  let _codec: Codec<Credit>

  export const codec = (): Codec<Credit> => {
    if (_codec == null) {
      _codec = message<Credit>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if ((obj.bytes != null && obj.bytes !== 0)) {
          w.uint32(16)
          w.uint32(obj.bytes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0,
          bytes: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            case 2: {
              obj.bytes = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Cancel {
  id: number
}

export namespace Cancel {
  let _codec: Codec<Cancel>

  export const codec = (): Codec<Cancel> => {
    if (_codec == null) {
      _codec = message<Cancel>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(8)
          w.uint32(obj.id)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}

export interface Attach {
  wireVersion: number
  token: Uint8Array<ArrayBuffer>
  id: number
  credit: number
}

export namespace Attach {
  let _codec: Codec<Attach>

  export const codec = (): Codec<Attach> => {
    if (_codec == null) {
      _codec = message<Attach>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.wireVersion != null && obj.wireVersion !== 0)) {
          w.uint32(8)
          w.uint32(obj.wireVersion)
        }

        if ((obj.token != null && obj.token.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.token)
        }

        if ((obj.id != null && obj.id !== 0)) {
          w.uint32(24)
          w.uint32(obj.id)
        }

        if ((obj.credit != null && obj.credit !== 0)) {
          w.uint32(32)
          w.uint32(obj.credit)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          wireVersion: 0,
          token: new Uint8Array(0),
          id: 0,
          credit: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.wireVersion = reader.uint32()
              break
            }
            case 2: {
              obj.token = reader.bytes()
              break
            }
            case 3: {
              obj.id = reader.uint32()
              break
            }
            case 4: {
              obj.credit = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, function * () {})
    }

    return _codec
  }
}
