// Generated from ../messages.proto by `npm run generate -- codecs`. Do not edit.
import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

export interface Frame {
  run: number
  message?: Message
  confirmation?: Confirmation
  question?: Question
  withdrawal?: Withdrawal
}

export namespace Frame {
  let _codec: Codec<Frame>

  export const codec = (): Codec<Frame> => {
    if (_codec == null) {
      _codec = message<Frame>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.run != null && obj.run !== 0)) {
          w.uint32(9)
          w.double(obj.run)
        }

        if (obj.message != null) {
          w.uint32(18)
          Message.codec().encode(obj.message, w)
        }

        if (obj.confirmation != null) {
          w.uint32(26)
          Confirmation.codec().encode(obj.confirmation, w)
        }

        if (obj.question != null) {
          w.uint32(34)
          Question.codec().encode(obj.question, w)
        }

        if (obj.withdrawal != null) {
          w.uint32(42)
          Withdrawal.codec().encode(obj.withdrawal, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          run: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.run = reader.double()
              break
            }
            case 2: {
              obj.message = Message.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.message
              } as object)
              break
            }
            case 3: {
              obj.confirmation = Confirmation.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.confirmation
              } as object)
              break
            }
            case 4: {
              obj.question = Question.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.question
              } as object)
              break
            }
            case 5: {
              obj.withdrawal = Withdrawal.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.withdrawal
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

  export function encode (obj: Partial<Frame>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Frame.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Frame>): Frame {
    return decodeMessage(buf, Frame.codec(), opts)
  }
}

export interface Message {
  line: number
  sequence: number
  kind: number
  type: string
  body: Uint8Array<ArrayBuffer>
  form: number
  bodyBytes?: number
  offset: number
  firstSentTo?: number
  answers?: Id
  failure?: Failure
}

export namespace Message {
  let _codec: Codec<Message>

  export const codec = (): Codec<Message> => {
    if (_codec == null) {
      _codec = message<Message>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.line != null && obj.line !== 0)) {
          w.uint32(8)
          w.uint32(obj.line)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(17)
          w.double(obj.sequence)
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(24)
          w.uint32(obj.kind)
        }

        if ((obj.type != null && obj.type !== '')) {
          w.uint32(34)
          w.string(obj.type)
        }

        if ((obj.body != null && obj.body.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.body)
        }

        if ((obj.form != null && obj.form !== 0)) {
          w.uint32(48)
          w.uint32(obj.form)
        }

        if (obj.bodyBytes != null) {
          w.uint32(56)
          w.uint32(obj.bodyBytes)
        }

        if ((obj.offset != null && obj.offset !== 0)) {
          w.uint32(64)
          w.uint32(obj.offset)
        }

        if (obj.firstSentTo != null) {
          w.uint32(73)
          w.double(obj.firstSentTo)
        }

        if (obj.answers != null) {
          w.uint32(82)
          Id.codec().encode(obj.answers, w)
        }

        if (obj.failure != null) {
          w.uint32(90)
          Failure.codec().encode(obj.failure, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          line: 0,
          sequence: 0,
          kind: 0,
          type: '',
          body: new Uint8Array(0),
          form: 0,
          offset: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.line = reader.uint32()
              break
            }
            case 2: {
              obj.sequence = reader.double()
              break
            }
            case 3: {
              obj.kind = reader.uint32()
              break
            }
            case 4: {
              obj.type = reader.string()
              break
            }
            case 5: {
              obj.body = reader.bytes()
              break
            }
            case 6: {
              obj.form = reader.uint32()
              break
            }
            case 7: {
              obj.bodyBytes = reader.uint32()
              break
            }
            case 8: {
              obj.offset = reader.uint32()
              break
            }
            case 9: {
              obj.firstSentTo = reader.double()
              break
            }
            case 10: {
              obj.answers = Id.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.answers
              } as object)
              break
            }
            case 11: {
              obj.failure = Failure.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.failure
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

export interface Id {
  run: number
  line: number
  sequence: number
}

export namespace Id {
  let _codec: Codec<Id>

  export const codec = (): Codec<Id> => {
    if (_codec == null) {
      _codec = message<Id>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.run != null && obj.run !== 0)) {
          w.uint32(9)
          w.double(obj.run)
        }

        if ((obj.line != null && obj.line !== 0)) {
          w.uint32(16)
          w.uint32(obj.line)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(25)
          w.double(obj.sequence)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          run: 0,
          line: 0,
          sequence: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.run = reader.double()
              break
            }
            case 2: {
              obj.line = reader.uint32()
              break
            }
            case 3: {
              obj.sequence = reader.double()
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

  export function encode (obj: Partial<Id>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Id.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Id>): Id {
    return decodeMessage(buf, Id.codec(), opts)
  }
}

export interface Failure {
  code: string
  message: string
  nextStep: string
  details: string
  isHandled: boolean
}

export namespace Failure {
  let _codec: Codec<Failure>

  export const codec = (): Codec<Failure> => {
    if (_codec == null) {
      _codec = message<Failure>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.code != null && obj.code !== '')) {
          w.uint32(10)
          w.string(obj.code)
        }

        if ((obj.message != null && obj.message !== '')) {
          w.uint32(18)
          w.string(obj.message)
        }

        if ((obj.nextStep != null && obj.nextStep !== '')) {
          w.uint32(26)
          w.string(obj.nextStep)
        }

        if ((obj.details != null && obj.details !== '')) {
          w.uint32(34)
          w.string(obj.details)
        }

        if ((obj.isHandled != null && obj.isHandled !== false)) {
          w.uint32(40)
          w.bool(obj.isHandled)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          code: '',
          message: '',
          nextStep: '',
          details: '',
          isHandled: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.code = reader.string()
              break
            }
            case 2: {
              obj.message = reader.string()
              break
            }
            case 3: {
              obj.nextStep = reader.string()
              break
            }
            case 4: {
              obj.details = reader.string()
              break
            }
            case 5: {
              obj.isHandled = reader.bool()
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

export interface Confirmation {
  run: number
  line: number
  upTo: number
  failures: FailedMessage[]
  hasAll?: boolean
}

export namespace Confirmation {
  let _codec: Codec<Confirmation>

  export const codec = (): Codec<Confirmation> => {
    if (_codec == null) {
      _codec = message<Confirmation>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.run != null && obj.run !== 0)) {
          w.uint32(9)
          w.double(obj.run)
        }

        if ((obj.line != null && obj.line !== 0)) {
          w.uint32(16)
          w.uint32(obj.line)
        }

        if ((obj.upTo != null && obj.upTo !== 0)) {
          w.uint32(25)
          w.double(obj.upTo)
        }

        if (obj.failures != null && obj.failures.length > 0) {
          for (const value of obj.failures) {
            w.uint32(34)
            FailedMessage.codec().encode(value, w)
          }
        }

        if (obj.hasAll != null) {
          w.uint32(40)
          w.bool(obj.hasAll)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          run: 0,
          line: 0,
          upTo: 0,
          failures: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.run = reader.double()
              break
            }
            case 2: {
              obj.line = reader.uint32()
              break
            }
            case 3: {
              obj.upTo = reader.double()
              break
            }
            case 4: {
              if (opts.limits?.failures != null && obj.failures.length === opts.limits.failures) {
                throw new MaxLengthError('Decode error - repeated field "failures" had too many elements')
              }

              obj.failures.push(FailedMessage.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.failures$
              } as object))
              break
            }
            case 5: {
              obj.hasAll = reader.bool()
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

export interface FailedMessage {
  sequence: number
  failure?: Failure
}

export namespace FailedMessage {
  let _codec: Codec<FailedMessage>

  export const codec = (): Codec<FailedMessage> => {
    if (_codec == null) {
      _codec = message<FailedMessage>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(9)
          w.double(obj.sequence)
        }

        if (obj.failure != null) {
          w.uint32(18)
          Failure.codec().encode(obj.failure, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          sequence: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.sequence = reader.double()
              break
            }
            case 2: {
              obj.failure = Failure.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.failure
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

export interface Question {
  line: number
  sequence: number
  from: number
}

export namespace Question {
  let _codec: Codec<Question>

  export const codec = (): Codec<Question> => {
    if (_codec == null) {
      _codec = message<Question>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.line != null && obj.line !== 0)) {
          w.uint32(8)
          w.uint32(obj.line)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(17)
          w.double(obj.sequence)
        }

        if ((obj.from != null && obj.from !== 0)) {
          w.uint32(25)
          w.double(obj.from)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          line: 0,
          sequence: 0,
          from: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.line = reader.uint32()
              break
            }
            case 2: {
              obj.sequence = reader.double()
              break
            }
            case 3: {
              obj.from = reader.double()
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

export interface Withdrawal {
  line: number
  sequence: number
}

export namespace Withdrawal {
  let _codec: Codec<Withdrawal>

  export const codec = (): Codec<Withdrawal> => {
    if (_codec == null) {
      _codec = message<Withdrawal>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.line != null && obj.line !== 0)) {
          w.uint32(8)
          w.uint32(obj.line)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(17)
          w.double(obj.sequence)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          line: 0,
          sequence: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.line = reader.uint32()
              break
            }
            case 2: {
              obj.sequence = reader.double()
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
