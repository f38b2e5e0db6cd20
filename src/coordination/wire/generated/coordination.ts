// Generated from ../coordination.proto by `npm run generate -- codecs`. Do not edit.
import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

export interface Frame {
  group: Uint8Array<ArrayBuffer>
  hello?: Hello
  message?: Message
  request?: Request
  answer?: Answer
  notice?: Notice
  enlist?: boolean
  enlisted?: string
  diskFailure?: string
}

export namespace Frame {
  let _codec: Codec<Frame>

  export const codec = (): Codec<Frame> => {
    if (_codec == null) {
      _codec = message<Frame>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.group != null && obj.group.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.group)
        }

        if (obj.hello != null) {
          w.uint32(18)
          Hello.codec().encode(obj.hello, w)
        }

        if (obj.message != null) {
          w.uint32(26)
          Message.codec().encode(obj.message, w)
        }

        if (obj.request != null) {
          w.uint32(34)
          Request.codec().encode(obj.request, w)
        }

        if (obj.answer != null) {
          w.uint32(42)
          Answer.codec().encode(obj.answer, w)
        }

        if (obj.notice != null) {
          w.uint32(50)
          Notice.codec().encode(obj.notice, w)
        }

        if (obj.enlist != null) {
          w.uint32(56)
          w.bool(obj.enlist)
        }

        if (obj.enlisted != null) {
          w.uint32(66)
          w.string(obj.enlisted)
        }

        if (obj.diskFailure != null) {
          w.uint32(74)
          w.string(obj.diskFailure)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          group: new Uint8Array(0)
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.group = reader.bytes()
              break
            }
            case 2: {
              obj.hello = Hello.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.hello
              } as object)
              break
            }
            case 3: {
              obj.message = Message.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.message
              } as object)
              break
            }
            case 4: {
              obj.request = Request.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.request
              } as object)
              break
            }
            case 5: {
              obj.answer = Answer.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.answer
              } as object)
              break
            }
            case 6: {
              obj.notice = Notice.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.notice
              } as object)
              break
            }
            case 7: {
              obj.enlist = reader.bool()
              break
            }
            case 8: {
              obj.enlisted = reader.string()
              break
            }
            case 9: {
              obj.diskFailure = reader.string()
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
  run: string
  voter: string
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

        if ((obj.run != null && obj.run !== '')) {
          w.uint32(18)
          w.string(obj.run)
        }

        if ((obj.voter != null && obj.voter !== '')) {
          w.uint32(26)
          w.string(obj.voter)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          wireVersion: 0,
          run: '',
          voter: ''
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
              obj.run = reader.string()
              break
            }
            case 3: {
              obj.voter = reader.string()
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

export interface Position {
  index: number
  term: number
}

export namespace Position {
  let _codec: Codec<Position>

  export const codec = (): Codec<Position> => {
    if (_codec == null) {
      _codec = message<Position>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.index != null && obj.index !== 0)) {
          w.uint32(8)
          w.uint64Number(obj.index)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.term)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          index: 0,
          term: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.index = reader.uint64Number()
              break
            }
            case 2: {
              obj.term = reader.uint64Number()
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

export interface Voter {
  id: string
  peerId: string
}

export namespace Voter {
  let _codec: Codec<Voter>

  export const codec = (): Codec<Voter> => {
    if (_codec == null) {
      _codec = message<Voter>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id !== '')) {
          w.uint32(10)
          w.string(obj.id)
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(18)
          w.string(obj.peerId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: '',
          peerId: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.string()
              break
            }
            case 2: {
              obj.peerId = reader.string()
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

export interface Configuration {
  voters: Voter[]
  learners: Voter[]
}

export namespace Configuration {
  let _codec: Codec<Configuration>

  export const codec = (): Codec<Configuration> => {
    if (_codec == null) {
      _codec = message<Configuration>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.voters != null && obj.voters.length > 0) {
          for (const value of obj.voters) {
            w.uint32(10)
            Voter.codec().encode(value, w)
          }
        }

        if (obj.learners != null && obj.learners.length > 0) {
          for (const value of obj.learners) {
            w.uint32(18)
            Voter.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          voters: [],
          learners: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.voters != null && obj.voters.length === opts.limits.voters) {
                throw new MaxLengthError('Decode error - repeated field "voters" had too many elements')
              }

              obj.voters.push(Voter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.voters$
              } as object))
              break
            }
            case 2: {
              if (opts.limits?.learners != null && obj.learners.length === opts.limits.learners) {
                throw new MaxLengthError('Decode error - repeated field "learners" had too many elements')
              }

              obj.learners.push(Voter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.learners$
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
}

export interface Entry {
  index: number
  term: number
  kind: number
  data: Uint8Array<ArrayBuffer>
  configuration?: Configuration
}

export namespace Entry {
  let _codec: Codec<Entry>

  export const codec = (): Codec<Entry> => {
    if (_codec == null) {
      _codec = message<Entry>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.index != null && obj.index !== 0)) {
          w.uint32(8)
          w.uint64Number(obj.index)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.term)
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(24)
          w.uint32(obj.kind)
        }

        if ((obj.data != null && obj.data.byteLength > 0)) {
          w.uint32(34)
          w.bytes(obj.data)
        }

        if (obj.configuration != null) {
          w.uint32(42)
          Configuration.codec().encode(obj.configuration, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          index: 0,
          term: 0,
          kind: 0,
          data: new Uint8Array(0)
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.index = reader.uint64Number()
              break
            }
            case 2: {
              obj.term = reader.uint64Number()
              break
            }
            case 3: {
              obj.kind = reader.uint32()
              break
            }
            case 4: {
              obj.data = reader.bytes()
              break
            }
            case 5: {
              obj.configuration = Configuration.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.configuration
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

export interface Snapshot {
  index: number
  term: number
  configuration?: Configuration
  data: Uint8Array<ArrayBuffer>
}

export namespace Snapshot {
  let _codec: Codec<Snapshot>

  export const codec = (): Codec<Snapshot> => {
    if (_codec == null) {
      _codec = message<Snapshot>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.index != null && obj.index !== 0)) {
          w.uint32(8)
          w.uint64Number(obj.index)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.term)
        }

        if (obj.configuration != null) {
          w.uint32(26)
          Configuration.codec().encode(obj.configuration, w)
        }

        if ((obj.data != null && obj.data.byteLength > 0)) {
          w.uint32(34)
          w.bytes(obj.data)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          index: 0,
          term: 0,
          data: new Uint8Array(0)
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.index = reader.uint64Number()
              break
            }
            case 2: {
              obj.term = reader.uint64Number()
              break
            }
            case 3: {
              obj.configuration = Configuration.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.configuration
              } as object)
              break
            }
            case 4: {
              obj.data = reader.bytes()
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

export interface Message {
  kind: number
  from: string
  to: string
  term: number
  position?: Position
  entries: Entry[]
  commit: number
  round: number
  agrees: boolean
  index: number
  cause: number
  endedRun?: string
  snapshot?: Snapshot
  run: string
}

export namespace Message {
  let _codec: Codec<Message>

  export const codec = (): Codec<Message> => {
    if (_codec == null) {
      _codec = message<Message>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if ((obj.from != null && obj.from !== '')) {
          w.uint32(18)
          w.string(obj.from)
        }

        if ((obj.to != null && obj.to !== '')) {
          w.uint32(26)
          w.string(obj.to)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(32)
          w.uint64Number(obj.term)
        }

        if (obj.position != null) {
          w.uint32(42)
          Position.codec().encode(obj.position, w)
        }

        if (obj.entries != null && obj.entries.length > 0) {
          for (const value of obj.entries) {
            w.uint32(50)
            Entry.codec().encode(value, w)
          }
        }

        if ((obj.commit != null && obj.commit !== 0)) {
          w.uint32(56)
          w.uint64Number(obj.commit)
        }

        if ((obj.round != null && obj.round !== 0)) {
          w.uint32(64)
          w.uint64Number(obj.round)
        }

        if ((obj.agrees != null && obj.agrees !== false)) {
          w.uint32(72)
          w.bool(obj.agrees)
        }

        if ((obj.index != null && obj.index !== 0)) {
          w.uint32(80)
          w.uint64Number(obj.index)
        }

        if ((obj.cause != null && obj.cause !== 0)) {
          w.uint32(88)
          w.uint32(obj.cause)
        }

        if (obj.endedRun != null) {
          w.uint32(98)
          w.string(obj.endedRun)
        }

        if (obj.snapshot != null) {
          w.uint32(106)
          Snapshot.codec().encode(obj.snapshot, w)
        }

        if ((obj.run != null && obj.run !== '')) {
          w.uint32(114)
          w.string(obj.run)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          from: '',
          to: '',
          term: 0,
          entries: [],
          commit: 0,
          round: 0,
          agrees: false,
          index: 0,
          cause: 0,
          run: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.kind = reader.uint32()
              break
            }
            case 2: {
              obj.from = reader.string()
              break
            }
            case 3: {
              obj.to = reader.string()
              break
            }
            case 4: {
              obj.term = reader.uint64Number()
              break
            }
            case 5: {
              obj.position = Position.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.position
              } as object)
              break
            }
            case 6: {
              if (opts.limits?.entries != null && obj.entries.length === opts.limits.entries) {
                throw new MaxLengthError('Decode error - repeated field "entries" had too many elements')
              }

              obj.entries.push(Entry.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.entries$
              } as object))
              break
            }
            case 7: {
              obj.commit = reader.uint64Number()
              break
            }
            case 8: {
              obj.round = reader.uint64Number()
              break
            }
            case 9: {
              obj.agrees = reader.bool()
              break
            }
            case 10: {
              obj.index = reader.uint64Number()
              break
            }
            case 11: {
              obj.cause = reader.uint32()
              break
            }
            case 12: {
              obj.endedRun = reader.string()
              break
            }
            case 13: {
              obj.snapshot = Snapshot.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.snapshot
              } as object)
              break
            }
            case 14: {
              obj.run = reader.string()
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

export interface Ballot {
  term: number
  votedFor?: string
}

export namespace Ballot {
  let _codec: Codec<Ballot>

  export const codec = (): Codec<Ballot> => {
    if (_codec == null) {
      _codec = message<Ballot>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(8)
          w.uint64Number(obj.term)
        }

        if (obj.votedFor != null) {
          w.uint32(18)
          w.string(obj.votedFor)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          term: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.term = reader.uint64Number()
              break
            }
            case 2: {
              obj.votedFor = reader.string()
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

export interface Save {
  ballot?: Ballot
  snapshot?: Snapshot
  entries: Entry[]
}

export namespace Save {
  let _codec: Codec<Save>

  export const codec = (): Codec<Save> => {
    if (_codec == null) {
      _codec = message<Save>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.ballot != null) {
          w.uint32(10)
          Ballot.codec().encode(obj.ballot, w)
        }

        if (obj.snapshot != null) {
          w.uint32(18)
          Snapshot.codec().encode(obj.snapshot, w)
        }

        if (obj.entries != null && obj.entries.length > 0) {
          for (const value of obj.entries) {
            w.uint32(26)
            Entry.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          entries: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.ballot = Ballot.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.ballot
              } as object)
              break
            }
            case 2: {
              obj.snapshot = Snapshot.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.snapshot
              } as object)
              break
            }
            case 3: {
              if (opts.limits?.entries != null && obj.entries.length === opts.limits.entries) {
                throw new MaxLengthError('Decode error - repeated field "entries" had too many elements')
              }

              obj.entries.push(Entry.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.entries$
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

  export function encode (obj: Partial<Save>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Save.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Save>): Save {
    return decodeMessage(buf, Save.codec(), opts)
  }
}

export interface Holder {
  peerId: string
  name: string
  purpose: string
}

export namespace Holder {
  let _codec: Codec<Holder>

  export const codec = (): Codec<Holder> => {
    if (_codec == null) {
      _codec = message<Holder>((obj, w, opts = {}) => {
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

        if ((obj.purpose != null && obj.purpose !== '')) {
          w.uint32(26)
          w.string(obj.purpose)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          name: '',
          purpose: ''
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
              obj.purpose = reader.string()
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

export interface Claim {
  id: Uint8Array<ArrayBuffer>
  lease: string
  holder?: Holder
  ttlMs: number
}

export namespace Claim {
  let _codec: Codec<Claim>

  export const codec = (): Codec<Claim> => {
    if (_codec == null) {
      _codec = message<Claim>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.id)
        }

        if ((obj.lease != null && obj.lease !== '')) {
          w.uint32(18)
          w.string(obj.lease)
        }

        if (obj.holder != null) {
          w.uint32(26)
          Holder.codec().encode(obj.holder, w)
        }

        if ((obj.ttlMs != null && obj.ttlMs !== 0)) {
          w.uint32(33)
          w.double(obj.ttlMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: new Uint8Array(0),
          lease: '',
          ttlMs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.bytes()
              break
            }
            case 2: {
              obj.lease = reader.string()
              break
            }
            case 3: {
              obj.holder = Holder.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.holder
              } as object)
              break
            }
            case 4: {
              obj.ttlMs = reader.double()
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

export interface Change {
  key: string
  value?: string
  ifVersion?: number
}

export namespace Change {
  let _codec: Codec<Change>

  export const codec = (): Codec<Change> => {
    if (_codec == null) {
      _codec = message<Change>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.key != null && obj.key !== '')) {
          w.uint32(10)
          w.string(obj.key)
        }

        if (obj.value != null) {
          w.uint32(18)
          w.string(obj.value)
        }

        if (obj.ifVersion != null) {
          w.uint32(24)
          w.uint64Number(obj.ifVersion)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          key: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.key = reader.string()
              break
            }
            case 2: {
              obj.value = reader.string()
              break
            }
            case 3: {
              obj.ifVersion = reader.uint64Number()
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

export interface Command {
  id: Uint8Array<ArrayBuffer>
  atWallMs: number
  claim?: Claim
  removal?: Removal
  change?: Change
}

export namespace Command {
  let _codec: Codec<Command>

  export const codec = (): Codec<Command> => {
    if (_codec == null) {
      _codec = message<Command>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.id != null && obj.id.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.id)
        }

        if ((obj.atWallMs != null && obj.atWallMs !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.atWallMs)
        }

        if (obj.claim != null) {
          w.uint32(26)
          Claim.codec().encode(obj.claim, w)
        }

        if (obj.removal != null) {
          w.uint32(34)
          Removal.codec().encode(obj.removal, w)
        }

        if (obj.change != null) {
          w.uint32(42)
          Change.codec().encode(obj.change, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          id: new Uint8Array(0),
          atWallMs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.id = reader.bytes()
              break
            }
            case 2: {
              obj.atWallMs = reader.uint64Number()
              break
            }
            case 3: {
              obj.claim = Claim.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.claim
              } as object)
              break
            }
            case 4: {
              obj.removal = Removal.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.removal
              } as object)
              break
            }
            case 5: {
              obj.change = Change.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.change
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

  export function encode (obj: Partial<Command>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Command.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Command>): Command {
    return decodeMessage(buf, Command.codec(), opts)
  }
}

export interface Removal {
  claimIds: Uint8Array<ArrayBuffer>[]
  cause: number
}

export namespace Removal {
  let _codec: Codec<Removal>

  export const codec = (): Codec<Removal> => {
    if (_codec == null) {
      _codec = message<Removal>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.claimIds != null && obj.claimIds.length > 0) {
          for (const value of obj.claimIds) {
            w.uint32(10)
            w.bytes(value)
          }
        }

        if ((obj.cause != null && obj.cause !== 0)) {
          w.uint32(16)
          w.uint32(obj.cause)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          claimIds: [],
          cause: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.claimIds != null && obj.claimIds.length === opts.limits.claimIds) {
                throw new MaxLengthError('Decode error - repeated field "claimIds" had too many elements')
              }

              obj.claimIds.push(reader.bytes())
              break
            }
            case 2: {
              obj.cause = reader.uint32()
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

export interface Reply {
  kind: number
  state?: ClaimState
  version: number
  reason: string
}

export namespace Reply {
  let _codec: Codec<Reply>

  export const codec = (): Codec<Reply> => {
    if (_codec == null) {
      _codec = message<Reply>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if (obj.state != null) {
          w.uint32(18)
          ClaimState.codec().encode(obj.state, w)
        }

        if ((obj.version != null && obj.version !== 0)) {
          w.uint32(24)
          w.uint64Number(obj.version)
        }

        if ((obj.reason != null && obj.reason !== '')) {
          w.uint32(34)
          w.string(obj.reason)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          version: 0,
          reason: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.kind = reader.uint32()
              break
            }
            case 2: {
              obj.state = ClaimState.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.state
              } as object)
              break
            }
            case 3: {
              obj.version = reader.uint64Number()
              break
            }
            case 4: {
              obj.reason = reader.string()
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

export interface ClaimState {
  kind: number
  token: number
  ahead: number
}

export namespace ClaimState {
  let _codec: Codec<ClaimState>

  export const codec = (): Codec<ClaimState> => {
    if (_codec == null) {
      _codec = message<ClaimState>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if ((obj.token != null && obj.token !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.token)
        }

        if ((obj.ahead != null && obj.ahead !== 0)) {
          w.uint32(24)
          w.uint32(obj.ahead)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          token: 0,
          ahead: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.kind = reader.uint32()
              break
            }
            case 2: {
              obj.token = reader.uint64Number()
              break
            }
            case 3: {
              obj.ahead = reader.uint32()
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

export interface PlacedClaim {
  claim?: Claim
  token: number
  heldSinceWallMs: number
}

export namespace PlacedClaim {
  let _codec: Codec<PlacedClaim>

  export const codec = (): Codec<PlacedClaim> => {
    if (_codec == null) {
      _codec = message<PlacedClaim>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.claim != null) {
          w.uint32(10)
          Claim.codec().encode(obj.claim, w)
        }

        if ((obj.token != null && obj.token !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.token)
        }

        if ((obj.heldSinceWallMs != null && obj.heldSinceWallMs !== 0)) {
          w.uint32(24)
          w.uint64Number(obj.heldSinceWallMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          token: 0,
          heldSinceWallMs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.claim = Claim.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.claim
              } as object)
              break
            }
            case 2: {
              obj.token = reader.uint64Number()
              break
            }
            case 3: {
              obj.heldSinceWallMs = reader.uint64Number()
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
  key: string
  value: string
  version: number
}

export namespace Value {
  let _codec: Codec<Value>

  export const codec = (): Codec<Value> => {
    if (_codec == null) {
      _codec = message<Value>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.key != null && obj.key !== '')) {
          w.uint32(10)
          w.string(obj.key)
        }

        if ((obj.value != null && obj.value !== '')) {
          w.uint32(18)
          w.string(obj.value)
        }

        if ((obj.version != null && obj.version !== 0)) {
          w.uint32(24)
          w.uint64Number(obj.version)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          key: '',
          value: '',
          version: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.key = reader.string()
              break
            }
            case 2: {
              obj.value = reader.string()
              break
            }
            case 3: {
              obj.version = reader.uint64Number()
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

export interface RememberedChange {
  commandId: Uint8Array<ArrayBuffer>
  version: number
  conflict: boolean
}

export namespace RememberedChange {
  let _codec: Codec<RememberedChange>

  export const codec = (): Codec<RememberedChange> => {
    if (_codec == null) {
      _codec = message<RememberedChange>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.commandId != null && obj.commandId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.commandId)
        }

        if ((obj.version != null && obj.version !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.version)
        }

        if ((obj.conflict != null && obj.conflict !== false)) {
          w.uint32(24)
          w.bool(obj.conflict)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          commandId: new Uint8Array(0),
          version: 0,
          conflict: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.commandId = reader.bytes()
              break
            }
            case 2: {
              obj.version = reader.uint64Number()
              break
            }
            case 3: {
              obj.conflict = reader.bool()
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

export interface State {
  claims: PlacedClaim[]
  values: Value[]
  removedClaimIds: Uint8Array<ArrayBuffer>[]
  changes: RememberedChange[]
}

export namespace State {
  let _codec: Codec<State>

  export const codec = (): Codec<State> => {
    if (_codec == null) {
      _codec = message<State>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.claims != null && obj.claims.length > 0) {
          for (const value of obj.claims) {
            w.uint32(10)
            PlacedClaim.codec().encode(value, w)
          }
        }

        if (obj.values != null && obj.values.length > 0) {
          for (const value of obj.values) {
            w.uint32(18)
            Value.codec().encode(value, w)
          }
        }

        if (obj.removedClaimIds != null && obj.removedClaimIds.length > 0) {
          for (const value of obj.removedClaimIds) {
            w.uint32(26)
            w.bytes(value)
          }
        }

        if (obj.changes != null && obj.changes.length > 0) {
          for (const value of obj.changes) {
            w.uint32(34)
            RememberedChange.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          claims: [],
          values: [],
          removedClaimIds: [],
          changes: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.claims != null && obj.claims.length === opts.limits.claims) {
                throw new MaxLengthError('Decode error - repeated field "claims" had too many elements')
              }

              obj.claims.push(PlacedClaim.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.claims$
              } as object))
              break
            }
            case 2: {
              if (opts.limits?.values != null && obj.values.length === opts.limits.values) {
                throw new MaxLengthError('Decode error - repeated field "values" had too many elements')
              }

              obj.values.push(Value.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.values$
              } as object))
              break
            }
            case 3: {
              if (opts.limits?.removedClaimIds != null && obj.removedClaimIds.length === opts.limits.removedClaimIds) {
                throw new MaxLengthError('Decode error - repeated field "removedClaimIds" had too many elements')
              }

              obj.removedClaimIds.push(reader.bytes())
              break
            }
            case 4: {
              if (opts.limits?.changes != null && obj.changes.length === opts.limits.changes) {
                throw new MaxLengthError('Decode error - repeated field "changes" had too many elements')
              }

              obj.changes.push(RememberedChange.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.changes$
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

  export function encode (obj: Partial<State>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, State.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<State>): State {
    return decodeMessage(buf, State.codec(), opts)
  }
}

export interface Request {
  number: number
  command?: Uint8Array<ArrayBuffer>
  renewal?: Renewal
  leases?: boolean
  values?: string
}

export namespace Request {
  let _codec: Codec<Request>

  export const codec = (): Codec<Request> => {
    if (_codec == null) {
      _codec = message<Request>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.number != null && obj.number !== 0)) {
          w.uint32(8)
          w.uint32(obj.number)
        }

        if (obj.command != null) {
          w.uint32(18)
          w.bytes(obj.command)
        }

        if (obj.renewal != null) {
          w.uint32(26)
          Renewal.codec().encode(obj.renewal, w)
        }

        if (obj.leases != null) {
          w.uint32(32)
          w.bool(obj.leases)
        }

        if (obj.values != null) {
          w.uint32(42)
          w.string(obj.values)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          number: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.number = reader.uint32()
              break
            }
            case 2: {
              obj.command = reader.bytes()
              break
            }
            case 3: {
              obj.renewal = Renewal.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.renewal
              } as object)
              break
            }
            case 4: {
              obj.leases = reader.bool()
              break
            }
            case 5: {
              obj.values = reader.string()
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

export interface Renewal {
  claimIds: Uint8Array<ArrayBuffer>[]
}

export namespace Renewal {
  let _codec: Codec<Renewal>

  export const codec = (): Codec<Renewal> => {
    if (_codec == null) {
      _codec = message<Renewal>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.claimIds != null && obj.claimIds.length > 0) {
          for (const value of obj.claimIds) {
            w.uint32(10)
            w.bytes(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          claimIds: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.claimIds != null && obj.claimIds.length === opts.limits.claimIds) {
                throw new MaxLengthError('Decode error - repeated field "claimIds" had too many elements')
              }

              obj.claimIds.push(reader.bytes())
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

export interface Answer {
  number: number
  kind: number
  reply?: Reply
  states: ClaimState[]
  leases: Lease[]
  values: Value[]
  leaderPeerId?: string
}

export namespace Answer {
  let _codec: Codec<Answer>

  export const codec = (): Codec<Answer> => {
    if (_codec == null) {
      _codec = message<Answer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.number != null && obj.number !== 0)) {
          w.uint32(8)
          w.uint32(obj.number)
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(16)
          w.uint32(obj.kind)
        }

        if (obj.reply != null) {
          w.uint32(26)
          Reply.codec().encode(obj.reply, w)
        }

        if (obj.states != null && obj.states.length > 0) {
          for (const value of obj.states) {
            w.uint32(34)
            ClaimState.codec().encode(value, w)
          }
        }

        if (obj.leases != null && obj.leases.length > 0) {
          for (const value of obj.leases) {
            w.uint32(42)
            Lease.codec().encode(value, w)
          }
        }

        if (obj.values != null && obj.values.length > 0) {
          for (const value of obj.values) {
            w.uint32(50)
            Value.codec().encode(value, w)
          }
        }

        if (obj.leaderPeerId != null) {
          w.uint32(58)
          w.string(obj.leaderPeerId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          number: 0,
          kind: 0,
          states: [],
          leases: [],
          values: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.number = reader.uint32()
              break
            }
            case 2: {
              obj.kind = reader.uint32()
              break
            }
            case 3: {
              obj.reply = Reply.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.reply
              } as object)
              break
            }
            case 4: {
              if (opts.limits?.states != null && obj.states.length === opts.limits.states) {
                throw new MaxLengthError('Decode error - repeated field "states" had too many elements')
              }

              obj.states.push(ClaimState.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.states$
              } as object))
              break
            }
            case 5: {
              if (opts.limits?.leases != null && obj.leases.length === opts.limits.leases) {
                throw new MaxLengthError('Decode error - repeated field "leases" had too many elements')
              }

              obj.leases.push(Lease.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.leases$
              } as object))
              break
            }
            case 6: {
              if (opts.limits?.values != null && obj.values.length === opts.limits.values) {
                throw new MaxLengthError('Decode error - repeated field "values" had too many elements')
              }

              obj.values.push(Value.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.values$
              } as object))
              break
            }
            case 7: {
              obj.leaderPeerId = reader.string()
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

export interface Lease {
  name: string
  token: number
  holder?: Holder
  ttlMs: number
  sinceWallMs: number
  waiting: Holder[]
}

export namespace Lease {
  let _codec: Codec<Lease>

  export const codec = (): Codec<Lease> => {
    if (_codec == null) {
      _codec = message<Lease>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.token != null && obj.token !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.token)
        }

        if (obj.holder != null) {
          w.uint32(26)
          Holder.codec().encode(obj.holder, w)
        }

        if ((obj.ttlMs != null && obj.ttlMs !== 0)) {
          w.uint32(33)
          w.double(obj.ttlMs)
        }

        if ((obj.sinceWallMs != null && obj.sinceWallMs !== 0)) {
          w.uint32(40)
          w.uint64Number(obj.sinceWallMs)
        }

        if (obj.waiting != null && obj.waiting.length > 0) {
          for (const value of obj.waiting) {
            w.uint32(50)
            Holder.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          token: 0,
          ttlMs: 0,
          sinceWallMs: 0,
          waiting: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.name = reader.string()
              break
            }
            case 2: {
              obj.token = reader.uint64Number()
              break
            }
            case 3: {
              obj.holder = Holder.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.holder
              } as object)
              break
            }
            case 4: {
              obj.ttlMs = reader.double()
              break
            }
            case 5: {
              obj.sinceWallMs = reader.uint64Number()
              break
            }
            case 6: {
              if (opts.limits?.waiting != null && obj.waiting.length === opts.limits.waiting) {
                throw new MaxLengthError('Decode error - repeated field "waiting" had too many elements')
              }

              obj.waiting.push(Holder.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.waiting$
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
}

export interface Notice {
  leaderPeerId: string
  term: number
  claims: boolean
  valuesVersion: number
  voterPeerIds: string[]
  replacedGroups: Uint8Array<ArrayBuffer>[]
  diskFailures: DiskFailure[]
}

export namespace Notice {
  let _codec: Codec<Notice>

  export const codec = (): Codec<Notice> => {
    if (_codec == null) {
      _codec = message<Notice>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.leaderPeerId != null && obj.leaderPeerId !== '')) {
          w.uint32(10)
          w.string(obj.leaderPeerId)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.term)
        }

        if ((obj.claims != null && obj.claims !== false)) {
          w.uint32(24)
          w.bool(obj.claims)
        }

        if ((obj.valuesVersion != null && obj.valuesVersion !== 0)) {
          w.uint32(32)
          w.uint64Number(obj.valuesVersion)
        }

        if (obj.voterPeerIds != null && obj.voterPeerIds.length > 0) {
          for (const value of obj.voterPeerIds) {
            w.uint32(42)
            w.string(value)
          }
        }

        if (obj.replacedGroups != null && obj.replacedGroups.length > 0) {
          for (const value of obj.replacedGroups) {
            w.uint32(50)
            w.bytes(value)
          }
        }

        if (obj.diskFailures != null && obj.diskFailures.length > 0) {
          for (const value of obj.diskFailures) {
            w.uint32(58)
            DiskFailure.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          leaderPeerId: '',
          term: 0,
          claims: false,
          valuesVersion: 0,
          voterPeerIds: [],
          replacedGroups: [],
          diskFailures: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.leaderPeerId = reader.string()
              break
            }
            case 2: {
              obj.term = reader.uint64Number()
              break
            }
            case 3: {
              obj.claims = reader.bool()
              break
            }
            case 4: {
              obj.valuesVersion = reader.uint64Number()
              break
            }
            case 5: {
              if (opts.limits?.voterPeerIds != null && obj.voterPeerIds.length === opts.limits.voterPeerIds) {
                throw new MaxLengthError('Decode error - repeated field "voterPeerIds" had too many elements')
              }

              obj.voterPeerIds.push(reader.string())
              break
            }
            case 6: {
              if (opts.limits?.replacedGroups != null && obj.replacedGroups.length === opts.limits.replacedGroups) {
                throw new MaxLengthError('Decode error - repeated field "replacedGroups" had too many elements')
              }

              obj.replacedGroups.push(reader.bytes())
              break
            }
            case 7: {
              if (opts.limits?.diskFailures != null && obj.diskFailures.length === opts.limits.diskFailures) {
                throw new MaxLengthError('Decode error - repeated field "diskFailures" had too many elements')
              }

              obj.diskFailures.push(DiskFailure.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.diskFailures$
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
}

export interface DiskFailure {
  peerId: string
  reason: string
}

export namespace DiskFailure {
  let _codec: Codec<DiskFailure>

  export const codec = (): Codec<DiskFailure> => {
    if (_codec == null) {
      _codec = message<DiskFailure>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.reason != null && obj.reason !== '')) {
          w.uint32(18)
          w.string(obj.reason)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          reason: ''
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
              obj.reason = reader.string()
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
