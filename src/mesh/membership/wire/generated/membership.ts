// Generated from ../membership.proto by `npm run generate -- codecs`. Do not edit.
import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

export interface DatabaseOffer {
  name: string
  primary: boolean
  engine: string
  server?: CopyServer
  serverRoles?: boolean
  strongReads?: boolean
}

export namespace DatabaseOffer {
  let _codec: Codec<DatabaseOffer>

  export const codec = (): Codec<DatabaseOffer> => {
    if (_codec == null) {
      _codec = message<DatabaseOffer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.primary != null && obj.primary !== false)) {
          w.uint32(16)
          w.bool(obj.primary)
        }

        if ((obj.engine != null && obj.engine !== '')) {
          w.uint32(26)
          w.string(obj.engine)
        }

        if (obj.server != null) {
          w.uint32(34)
          CopyServer.codec().encode(obj.server, w)
        }

        if (obj.serverRoles != null) {
          w.uint32(40)
          w.bool(obj.serverRoles)
        }

        if (obj.strongReads != null) {
          w.uint32(48)
          w.bool(obj.strongReads)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          primary: false,
          engine: ''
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
              obj.primary = reader.bool()
              break
            }
            case 3: {
              obj.engine = reader.string()
              break
            }
            case 4: {
              obj.server = CopyServer.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.server
              } as object)
              break
            }
            case 5: {
              obj.serverRoles = reader.bool()
              break
            }
            case 6: {
              obj.strongReads = reader.bool()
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

export interface CopyServer {
  state: number
  system: string
  timeline: number
  startedUs: number
  orphaned: boolean
  inUse?: PrimaryInUse
  cluster?: string
  clusterGroup?: number
  mayCancelReads?: boolean
  otherSettings?: string
}

export namespace CopyServer {
  let _codec: Codec<CopyServer>

  export const codec = (): Codec<CopyServer> => {
    if (_codec == null) {
      _codec = message<CopyServer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.state != null && obj.state !== 0)) {
          w.uint32(8)
          w.uint32(obj.state)
        }

        if ((obj.system != null && obj.system !== '')) {
          w.uint32(18)
          w.string(obj.system)
        }

        if ((obj.timeline != null && obj.timeline !== 0)) {
          w.uint32(24)
          w.uint32(obj.timeline)
        }

        if ((obj.startedUs != null && obj.startedUs !== 0)) {
          w.uint32(32)
          w.uint64Number(obj.startedUs)
        }

        if ((obj.orphaned != null && obj.orphaned !== false)) {
          w.uint32(40)
          w.bool(obj.orphaned)
        }

        if (obj.inUse != null) {
          w.uint32(50)
          PrimaryInUse.codec().encode(obj.inUse, w)
        }

        if (obj.cluster != null) {
          w.uint32(58)
          w.string(obj.cluster)
        }

        if (obj.clusterGroup != null) {
          w.uint32(64)
          w.uint32(obj.clusterGroup)
        }

        if (obj.mayCancelReads != null) {
          w.uint32(72)
          w.bool(obj.mayCancelReads)
        }

        if (obj.otherSettings != null) {
          w.uint32(82)
          w.string(obj.otherSettings)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          state: 0,
          system: '',
          timeline: 0,
          startedUs: 0,
          orphaned: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.state = reader.uint32()
              break
            }
            case 2: {
              obj.system = reader.string()
              break
            }
            case 3: {
              obj.timeline = reader.uint32()
              break
            }
            case 4: {
              obj.startedUs = reader.uint64Number()
              break
            }
            case 5: {
              obj.orphaned = reader.bool()
              break
            }
            case 6: {
              obj.inUse = PrimaryInUse.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.inUse
              } as object)
              break
            }
            case 7: {
              obj.cluster = reader.string()
              break
            }
            case 8: {
              obj.clusterGroup = reader.uint32()
              break
            }
            case 9: {
              obj.mayCancelReads = reader.bool()
              break
            }
            case 10: {
              obj.otherSettings = reader.string()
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

export interface PrimaryInUse {
  system: string
  timeline: number
  publicKey: Uint8Array<ArrayBuffer>
  name: string
  sinceMs: number
  foundedMs: number
  term: number
}

export namespace PrimaryInUse {
  let _codec: Codec<PrimaryInUse>

  export const codec = (): Codec<PrimaryInUse> => {
    if (_codec == null) {
      _codec = message<PrimaryInUse>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.system != null && obj.system !== '')) {
          w.uint32(10)
          w.string(obj.system)
        }

        if ((obj.timeline != null && obj.timeline !== 0)) {
          w.uint32(16)
          w.uint32(obj.timeline)
        }

        if ((obj.publicKey != null && obj.publicKey.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.publicKey)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(34)
          w.string(obj.name)
        }

        if ((obj.sinceMs != null && obj.sinceMs !== 0)) {
          w.uint32(40)
          w.uint64Number(obj.sinceMs)
        }

        if ((obj.foundedMs != null && obj.foundedMs !== 0)) {
          w.uint32(48)
          w.uint64Number(obj.foundedMs)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(56)
          w.uint32(obj.term)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          system: '',
          timeline: 0,
          publicKey: new Uint8Array(0),
          name: '',
          sinceMs: 0,
          foundedMs: 0,
          term: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.system = reader.string()
              break
            }
            case 2: {
              obj.timeline = reader.uint32()
              break
            }
            case 3: {
              obj.publicKey = reader.bytes()
              break
            }
            case 4: {
              obj.name = reader.string()
              break
            }
            case 5: {
              obj.sinceMs = reader.uint64Number()
              break
            }
            case 6: {
              obj.foundedMs = reader.uint64Number()
              break
            }
            case 7: {
              obj.term = reader.uint32()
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

export interface MemberRecord {
  publicKey: Uint8Array<ArrayBuffer>
  name: string
  incarnation: number
  tcpMultiaddrs: string[]
  udpHost: string
  udpPort: number
  datagramPublicKey: Uint8Array<ArrayBuffer>
  datagramEpoch: number
  datacenter: string
  rack: string
  capacity: number
  databases: DatabaseOffer[]
  softwareVersion: string
  wireVersion: number
  nameSinceMs: number
  moreDatabases: DatabaseOffer[]
  labels: string[]
  alertReceivers: number[]
  coordination: string
  softwareBuild: string
  pricePerGb?: number
  pricesTo: PriceTo[]
  pricePerSecond?: number
  promotions: SeenPromotion[]
  allDatabasesOf?: string
  role: string
  listsServers?: boolean
  packedServers?: Uint8Array<ArrayBuffer>
}

export namespace MemberRecord {
  let _codec: Codec<MemberRecord>

  export const codec = (): Codec<MemberRecord> => {
    if (_codec == null) {
      _codec = message<MemberRecord>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.publicKey != null && obj.publicKey.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.publicKey)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(18)
          w.string(obj.name)
        }

        if ((obj.incarnation != null && obj.incarnation !== 0)) {
          w.uint32(24)
          w.uint64Number(obj.incarnation)
        }

        if (obj.tcpMultiaddrs != null && obj.tcpMultiaddrs.length > 0) {
          for (const value of obj.tcpMultiaddrs) {
            w.uint32(34)
            w.string(value)
          }
        }

        if ((obj.udpHost != null && obj.udpHost !== '')) {
          w.uint32(42)
          w.string(obj.udpHost)
        }

        if ((obj.udpPort != null && obj.udpPort !== 0)) {
          w.uint32(48)
          w.uint32(obj.udpPort)
        }

        if ((obj.datagramPublicKey != null && obj.datagramPublicKey.byteLength > 0)) {
          w.uint32(58)
          w.bytes(obj.datagramPublicKey)
        }

        if ((obj.datagramEpoch != null && obj.datagramEpoch !== 0)) {
          w.uint32(64)
          w.uint64Number(obj.datagramEpoch)
        }

        if ((obj.datacenter != null && obj.datacenter !== '')) {
          w.uint32(74)
          w.string(obj.datacenter)
        }

        if ((obj.rack != null && obj.rack !== '')) {
          w.uint32(82)
          w.string(obj.rack)
        }

        if ((obj.capacity != null && obj.capacity !== 0)) {
          w.uint32(89)
          w.double(obj.capacity)
        }

        if (obj.databases != null && obj.databases.length > 0) {
          for (const value of obj.databases) {
            w.uint32(98)
            DatabaseOffer.codec().encode(value, w)
          }
        }

        if ((obj.softwareVersion != null && obj.softwareVersion !== '')) {
          w.uint32(106)
          w.string(obj.softwareVersion)
        }

        if ((obj.wireVersion != null && obj.wireVersion !== 0)) {
          w.uint32(112)
          w.uint32(obj.wireVersion)
        }

        if ((obj.nameSinceMs != null && obj.nameSinceMs !== 0)) {
          w.uint32(120)
          w.uint64Number(obj.nameSinceMs)
        }

        if (obj.moreDatabases != null && obj.moreDatabases.length > 0) {
          for (const value of obj.moreDatabases) {
            w.uint32(130)
            DatabaseOffer.codec().encode(value, w)
          }
        }

        if (obj.labels != null && obj.labels.length > 0) {
          for (const value of obj.labels) {
            w.uint32(138)
            w.string(value)
          }
        }

        if (obj.alertReceivers != null && obj.alertReceivers.length > 0) {
          for (const value of obj.alertReceivers) {
            w.uint32(245)
            w.fixed32(value)
          }
        }

        if ((obj.coordination != null && obj.coordination !== '')) {
          w.uint32(250)
          w.string(obj.coordination)
        }

        if ((obj.softwareBuild != null && obj.softwareBuild !== '')) {
          w.uint32(258)
          w.string(obj.softwareBuild)
        }

        if (obj.pricePerGb != null) {
          w.uint32(321)
          w.double(obj.pricePerGb)
        }

        if (obj.pricesTo != null && obj.pricesTo.length > 0) {
          for (const value of obj.pricesTo) {
            w.uint32(330)
            PriceTo.codec().encode(value, w)
          }
        }

        if (obj.pricePerSecond != null) {
          w.uint32(337)
          w.double(obj.pricePerSecond)
        }

        if (obj.promotions != null && obj.promotions.length > 0) {
          for (const value of obj.promotions) {
            w.uint32(346)
            SeenPromotion.codec().encode(value, w)
          }
        }

        if (obj.allDatabasesOf != null) {
          w.uint32(354)
          w.string(obj.allDatabasesOf)
        }

        if ((obj.role != null && obj.role !== '')) {
          w.uint32(362)
          w.string(obj.role)
        }

        if (obj.listsServers != null) {
          w.uint32(368)
          w.bool(obj.listsServers)
        }

        if (obj.packedServers != null) {
          w.uint32(378)
          w.bytes(obj.packedServers)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          publicKey: new Uint8Array(0),
          name: '',
          incarnation: 0,
          tcpMultiaddrs: [],
          udpHost: '',
          udpPort: 0,
          datagramPublicKey: new Uint8Array(0),
          datagramEpoch: 0,
          datacenter: '',
          rack: '',
          capacity: 0,
          databases: [],
          softwareVersion: '',
          wireVersion: 0,
          nameSinceMs: 0,
          moreDatabases: [],
          labels: [],
          alertReceivers: [],
          coordination: '',
          softwareBuild: '',
          pricesTo: [],
          promotions: [],
          role: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.publicKey = reader.bytes()
              break
            }
            case 2: {
              obj.name = reader.string()
              break
            }
            case 3: {
              obj.incarnation = reader.uint64Number()
              break
            }
            case 4: {
              if (opts.limits?.tcpMultiaddrs != null && obj.tcpMultiaddrs.length === opts.limits.tcpMultiaddrs) {
                throw new MaxLengthError('Decode error - repeated field "tcpMultiaddrs" had too many elements')
              }

              obj.tcpMultiaddrs.push(reader.string())
              break
            }
            case 5: {
              obj.udpHost = reader.string()
              break
            }
            case 6: {
              obj.udpPort = reader.uint32()
              break
            }
            case 7: {
              obj.datagramPublicKey = reader.bytes()
              break
            }
            case 8: {
              obj.datagramEpoch = reader.uint64Number()
              break
            }
            case 9: {
              obj.datacenter = reader.string()
              break
            }
            case 10: {
              obj.rack = reader.string()
              break
            }
            case 11: {
              obj.capacity = reader.double()
              break
            }
            case 12: {
              if (opts.limits?.databases != null && obj.databases.length === opts.limits.databases) {
                throw new MaxLengthError('Decode error - repeated field "databases" had too many elements')
              }

              obj.databases.push(DatabaseOffer.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.databases$
              } as object))
              break
            }
            case 13: {
              obj.softwareVersion = reader.string()
              break
            }
            case 14: {
              obj.wireVersion = reader.uint32()
              break
            }
            case 15: {
              obj.nameSinceMs = reader.uint64Number()
              break
            }
            case 16: {
              if (opts.limits?.moreDatabases != null && obj.moreDatabases.length === opts.limits.moreDatabases) {
                throw new MaxLengthError('Decode error - repeated field "moreDatabases" had too many elements')
              }

              obj.moreDatabases.push(DatabaseOffer.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.moreDatabases$
              } as object))
              break
            }
            case 17: {
              if (opts.limits?.labels != null && obj.labels.length === opts.limits.labels) {
                throw new MaxLengthError('Decode error - repeated field "labels" had too many elements')
              }

              obj.labels.push(reader.string())
              break
            }
            case 30: {
              if (opts.limits?.alertReceivers != null && obj.alertReceivers.length === opts.limits.alertReceivers) {
                throw new MaxLengthError('Decode error - repeated field "alertReceivers" had too many elements')
              }

              obj.alertReceivers.push(reader.fixed32())
              break
            }
            case 31: {
              obj.coordination = reader.string()
              break
            }
            case 32: {
              obj.softwareBuild = reader.string()
              break
            }
            case 40: {
              obj.pricePerGb = reader.double()
              break
            }
            case 41: {
              if (opts.limits?.pricesTo != null && obj.pricesTo.length === opts.limits.pricesTo) {
                throw new MaxLengthError('Decode error - repeated field "pricesTo" had too many elements')
              }

              obj.pricesTo.push(PriceTo.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.pricesTo$
              } as object))
              break
            }
            case 42: {
              obj.pricePerSecond = reader.double()
              break
            }
            case 43: {
              if (opts.limits?.promotions != null && obj.promotions.length === opts.limits.promotions) {
                throw new MaxLengthError('Decode error - repeated field "promotions" had too many elements')
              }

              obj.promotions.push(SeenPromotion.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.promotions$
              } as object))
              break
            }
            case 44: {
              obj.allDatabasesOf = reader.string()
              break
            }
            case 45: {
              obj.role = reader.string()
              break
            }
            case 46: {
              obj.listsServers = reader.bool()
              break
            }
            case 47: {
              obj.packedServers = reader.bytes()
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

  export function encode (obj: Partial<MemberRecord>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, MemberRecord.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<MemberRecord>): MemberRecord {
    return decodeMessage(buf, MemberRecord.codec(), opts)
  }
}

export interface PackedServers {
  offers: DatabaseOffer[]
}

export namespace PackedServers {
  let _codec: Codec<PackedServers>

  export const codec = (): Codec<PackedServers> => {
    if (_codec == null) {
      _codec = message<PackedServers>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.offers != null && obj.offers.length > 0) {
          for (const value of obj.offers) {
            w.uint32(10)
            DatabaseOffer.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          offers: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.offers != null && obj.offers.length === opts.limits.offers) {
                throw new MaxLengthError('Decode error - repeated field "offers" had too many elements')
              }

              obj.offers.push(DatabaseOffer.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.offers$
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

  export function encode (obj: Partial<PackedServers>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, PackedServers.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<PackedServers>): PackedServers {
    return decodeMessage(buf, PackedServers.codec(), opts)
  }
}

export interface SeenPromotion {
  database: string
  system: string
  timeline: number
  term: number
  foundedMs: number
}

export namespace SeenPromotion {
  let _codec: Codec<SeenPromotion>

  export const codec = (): Codec<SeenPromotion> => {
    if (_codec == null) {
      _codec = message<SeenPromotion>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.database != null && obj.database !== '')) {
          w.uint32(10)
          w.string(obj.database)
        }

        if ((obj.system != null && obj.system !== '')) {
          w.uint32(18)
          w.string(obj.system)
        }

        if ((obj.timeline != null && obj.timeline !== 0)) {
          w.uint32(24)
          w.uint32(obj.timeline)
        }

        if ((obj.term != null && obj.term !== 0)) {
          w.uint32(32)
          w.uint32(obj.term)
        }

        if ((obj.foundedMs != null && obj.foundedMs !== 0)) {
          w.uint32(40)
          w.uint64Number(obj.foundedMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          database: '',
          system: '',
          timeline: 0,
          term: 0,
          foundedMs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.database = reader.string()
              break
            }
            case 2: {
              obj.system = reader.string()
              break
            }
            case 3: {
              obj.timeline = reader.uint32()
              break
            }
            case 4: {
              obj.term = reader.uint32()
              break
            }
            case 5: {
              obj.foundedMs = reader.uint64Number()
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

export interface PriceTo {
  datacenter: string
  perGb: number
}

export namespace PriceTo {
  let _codec: Codec<PriceTo>

  export const codec = (): Codec<PriceTo> => {
    if (_codec == null) {
      _codec = message<PriceTo>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.datacenter != null && obj.datacenter !== '')) {
          w.uint32(10)
          w.string(obj.datacenter)
        }

        if ((obj.perGb != null && obj.perGb !== 0)) {
          w.uint32(17)
          w.double(obj.perGb)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          datacenter: '',
          perGb: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.datacenter = reader.string()
              break
            }
            case 2: {
              obj.perGb = reader.double()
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

export interface MemberLeave {
  publicKey: Uint8Array<ArrayBuffer>
  incarnation: number
}

export namespace MemberLeave {
  let _codec: Codec<MemberLeave>

  export const codec = (): Codec<MemberLeave> => {
    if (_codec == null) {
      _codec = message<MemberLeave>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.publicKey != null && obj.publicKey.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.publicKey)
        }

        if ((obj.incarnation != null && obj.incarnation !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.incarnation)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          publicKey: new Uint8Array(0),
          incarnation: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.publicKey = reader.bytes()
              break
            }
            case 2: {
              obj.incarnation = reader.uint64Number()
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

  export function encode (obj: Partial<MemberLeave>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, MemberLeave.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<MemberLeave>): MemberLeave {
    return decodeMessage(buf, MemberLeave.codec(), opts)
  }
}

export interface SignedEnvelope {
  payload: Uint8Array<ArrayBuffer>
  signature: Uint8Array<ArrayBuffer>
}

export namespace SignedEnvelope {
  let _codec: Codec<SignedEnvelope>

  export const codec = (): Codec<SignedEnvelope> => {
    if (_codec == null) {
      _codec = message<SignedEnvelope>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.payload != null && obj.payload.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.payload)
        }

        if ((obj.signature != null && obj.signature.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.signature)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          payload: new Uint8Array(0),
          signature: new Uint8Array(0)
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.payload = reader.bytes()
              break
            }
            case 2: {
              obj.signature = reader.bytes()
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

  export function encode (obj: Partial<SignedEnvelope>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, SignedEnvelope.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SignedEnvelope>): SignedEnvelope {
    return decodeMessage(buf, SignedEnvelope.codec(), opts)
  }
}

export interface Update {
  kind: number
  envelope: Uint8Array<ArrayBuffer>
  subject: Uint8Array<ArrayBuffer>
  incarnation: number
  from: Uint8Array<ArrayBuffer>
  evidence: number
  suspectedBy: Uint8Array<ArrayBuffer>
  confirmedBy: Uint8Array<ArrayBuffer>[]
  probeMs: number
  suspicionMs: number
}

export namespace Update {
  let _codec: Codec<Update>

  export const codec = (): Codec<Update> => {
    if (_codec == null) {
      _codec = message<Update>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if ((obj.envelope != null && obj.envelope.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.envelope)
        }

        if ((obj.subject != null && obj.subject.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.subject)
        }

        if ((obj.incarnation != null && obj.incarnation !== 0)) {
          w.uint32(32)
          w.uint64Number(obj.incarnation)
        }

        if ((obj.from != null && obj.from.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.from)
        }

        if ((obj.evidence != null && obj.evidence !== 0)) {
          w.uint32(48)
          w.uint32(obj.evidence)
        }

        if ((obj.suspectedBy != null && obj.suspectedBy.byteLength > 0)) {
          w.uint32(58)
          w.bytes(obj.suspectedBy)
        }

        if (obj.confirmedBy != null && obj.confirmedBy.length > 0) {
          for (const value of obj.confirmedBy) {
            w.uint32(66)
            w.bytes(value)
          }
        }

        if ((obj.probeMs != null && obj.probeMs !== 0)) {
          w.uint32(72)
          w.uint32(obj.probeMs)
        }

        if ((obj.suspicionMs != null && obj.suspicionMs !== 0)) {
          w.uint32(80)
          w.uint32(obj.suspicionMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          envelope: new Uint8Array(0),
          subject: new Uint8Array(0),
          incarnation: 0,
          from: new Uint8Array(0),
          evidence: 0,
          suspectedBy: new Uint8Array(0),
          confirmedBy: [],
          probeMs: 0,
          suspicionMs: 0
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
              obj.envelope = reader.bytes()
              break
            }
            case 3: {
              obj.subject = reader.bytes()
              break
            }
            case 4: {
              obj.incarnation = reader.uint64Number()
              break
            }
            case 5: {
              obj.from = reader.bytes()
              break
            }
            case 6: {
              obj.evidence = reader.uint32()
              break
            }
            case 7: {
              obj.suspectedBy = reader.bytes()
              break
            }
            case 8: {
              if (opts.limits?.confirmedBy != null && obj.confirmedBy.length === opts.limits.confirmedBy) {
                throw new MaxLengthError('Decode error - repeated field "confirmedBy" had too many elements')
              }

              obj.confirmedBy.push(reader.bytes())
              break
            }
            case 9: {
              obj.probeMs = reader.uint32()
              break
            }
            case 10: {
              obj.suspicionMs = reader.uint32()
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

export interface Report {
  subject: Uint8Array<ArrayBuffer>
  incarnation: number
  verdict: number
  evidence: number
}

export namespace Report {
  let _codec: Codec<Report>

  export const codec = (): Codec<Report> => {
    if (_codec == null) {
      _codec = message<Report>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.subject != null && obj.subject.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.subject)
        }

        if ((obj.incarnation != null && obj.incarnation !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.incarnation)
        }

        if ((obj.verdict != null && obj.verdict !== 0)) {
          w.uint32(24)
          w.uint32(obj.verdict)
        }

        if ((obj.evidence != null && obj.evidence !== 0)) {
          w.uint32(32)
          w.uint32(obj.evidence)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          subject: new Uint8Array(0),
          incarnation: 0,
          verdict: 0,
          evidence: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.subject = reader.bytes()
              break
            }
            case 2: {
              obj.incarnation = reader.uint64Number()
              break
            }
            case 3: {
              obj.verdict = reader.uint32()
              break
            }
            case 4: {
              obj.evidence = reader.uint32()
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

export interface Coordinate {
  vector: Uint8Array<ArrayBuffer>
  heightMs: number
  adjustmentMs: number
  error: number
}

export namespace Coordinate {
  let _codec: Codec<Coordinate>

  export const codec = (): Codec<Coordinate> => {
    if (_codec == null) {
      _codec = message<Coordinate>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.vector != null && obj.vector.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.vector)
        }

        if ((obj.heightMs != null && obj.heightMs !== 0)) {
          w.uint32(21)
          w.float(obj.heightMs)
        }

        if ((obj.adjustmentMs != null && obj.adjustmentMs !== 0)) {
          w.uint32(29)
          w.float(obj.adjustmentMs)
        }

        if ((obj.error != null && obj.error !== 0)) {
          w.uint32(37)
          w.float(obj.error)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          vector: new Uint8Array(0),
          heightMs: 0,
          adjustmentMs: 0,
          error: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.vector = reader.bytes()
              break
            }
            case 2: {
              obj.heightMs = reader.float()
              break
            }
            case 3: {
              obj.adjustmentMs = reader.float()
              break
            }
            case 4: {
              obj.error = reader.float()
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

  export function encode (obj: Partial<Coordinate>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Coordinate.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Coordinate>): Coordinate {
    return decodeMessage(buf, Coordinate.codec(), opts)
  }
}

export interface Probe {
  kind: number
  sequence: number
  target: Uint8Array<ArrayBuffer>
}

export namespace Probe {
  let _codec: Codec<Probe>

  export const codec = (): Codec<Probe> => {
    if (_codec == null) {
      _codec = message<Probe>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.sequence)
        }

        if ((obj.target != null && obj.target.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.target)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          sequence: 0,
          target: new Uint8Array(0)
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
              obj.sequence = reader.uint64Number()
              break
            }
            case 3: {
              obj.target = reader.bytes()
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

export interface LoadDigest {
  cpuPermille: number
  memoryPermille: number
  inFlight: number
  overloaded: boolean
  drill: boolean
  sequence: number
  serviceCode: number
}

export namespace LoadDigest {
  let _codec: Codec<LoadDigest>

  export const codec = (): Codec<LoadDigest> => {
    if (_codec == null) {
      _codec = message<LoadDigest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cpuPermille != null && obj.cpuPermille !== 0)) {
          w.uint32(8)
          w.uint32(obj.cpuPermille)
        }

        if ((obj.memoryPermille != null && obj.memoryPermille !== 0)) {
          w.uint32(16)
          w.uint32(obj.memoryPermille)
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
          w.uint32(48)
          w.uint64Number(obj.sequence)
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
          cpuPermille: 0,
          memoryPermille: 0,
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
              obj.cpuPermille = reader.uint32()
              break
            }
            case 2: {
              obj.memoryPermille = reader.uint32()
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
              obj.sequence = reader.uint64Number()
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

export interface Packet {
  probe?: Probe
  updates: Update[]
  load?: LoadDigest
  reports: Report[]
  coordinate?: Coordinate
  broken: Uint8Array<ArrayBuffer>[]
  probation?: Probation
}

export namespace Packet {
  let _codec: Codec<Packet>

  export const codec = (): Codec<Packet> => {
    if (_codec == null) {
      _codec = message<Packet>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.probe != null) {
          w.uint32(10)
          Probe.codec().encode(obj.probe, w)
        }

        if (obj.updates != null && obj.updates.length > 0) {
          for (const value of obj.updates) {
            w.uint32(18)
            Update.codec().encode(value, w)
          }
        }

        if (obj.load != null) {
          w.uint32(26)
          LoadDigest.codec().encode(obj.load, w)
        }

        if (obj.reports != null && obj.reports.length > 0) {
          for (const value of obj.reports) {
            w.uint32(34)
            Report.codec().encode(value, w)
          }
        }

        if (obj.coordinate != null) {
          w.uint32(42)
          Coordinate.codec().encode(obj.coordinate, w)
        }

        if (obj.broken != null && obj.broken.length > 0) {
          for (const value of obj.broken) {
            w.uint32(50)
            w.bytes(value)
          }
        }

        if (obj.probation != null) {
          w.uint32(58)
          Probation.codec().encode(obj.probation, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          updates: [],
          reports: [],
          broken: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.probe = Probe.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.probe
              } as object)
              break
            }
            case 2: {
              if (opts.limits?.updates != null && obj.updates.length === opts.limits.updates) {
                throw new MaxLengthError('Decode error - repeated field "updates" had too many elements')
              }

              obj.updates.push(Update.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.updates$
              } as object))
              break
            }
            case 3: {
              obj.load = LoadDigest.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.load
              } as object)
              break
            }
            case 4: {
              if (opts.limits?.reports != null && obj.reports.length === opts.limits.reports) {
                throw new MaxLengthError('Decode error - repeated field "reports" had too many elements')
              }

              obj.reports.push(Report.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.reports$
              } as object))
              break
            }
            case 5: {
              obj.coordinate = Coordinate.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.coordinate
              } as object)
              break
            }
            case 6: {
              if (opts.limits?.broken != null && obj.broken.length === opts.limits.broken) {
                throw new MaxLengthError('Decode error - repeated field "broken" had too many elements')
              }

              obj.broken.push(reader.bytes())
              break
            }
            case 7: {
              obj.probation = Probation.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.probation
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

  export function encode (obj: Partial<Packet>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Packet.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Packet>): Packet {
    return decodeMessage(buf, Packet.codec(), opts)
  }
}

export interface Probation {
  leftMs: number
  evidence: number
}

export namespace Probation {
  let _codec: Codec<Probation>

  export const codec = (): Codec<Probation> => {
    if (_codec == null) {
      _codec = message<Probation>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.leftMs != null && obj.leftMs !== 0)) {
          w.uint32(8)
          w.uint32(obj.leftMs)
        }

        if ((obj.evidence != null && obj.evidence !== 0)) {
          w.uint32(16)
          w.uint32(obj.evidence)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          leftMs: 0,
          evidence: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.leftMs = reader.uint32()
              break
            }
            case 2: {
              obj.evidence = reader.uint32()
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

export interface Announcement {
  updates: Update[]
  sentWallMs: number
  recipients: number
}

export namespace Announcement {
  let _codec: Codec<Announcement>

  export const codec = (): Codec<Announcement> => {
    if (_codec == null) {
      _codec = message<Announcement>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.updates != null && obj.updates.length > 0) {
          for (const value of obj.updates) {
            w.uint32(10)
            Update.codec().encode(value, w)
          }
        }

        if ((obj.sentWallMs != null && obj.sentWallMs !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.sentWallMs)
        }

        if ((obj.recipients != null && obj.recipients !== 0)) {
          w.uint32(24)
          w.uint32(obj.recipients)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          updates: [],
          sentWallMs: 0,
          recipients: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.updates != null && obj.updates.length === opts.limits.updates) {
                throw new MaxLengthError('Decode error - repeated field "updates" had too many elements')
              }

              obj.updates.push(Update.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.updates$
              } as object))
              break
            }
            case 2: {
              obj.sentWallMs = reader.uint64Number()
              break
            }
            case 3: {
              obj.recipients = reader.uint32()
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

  export function encode (obj: Partial<Announcement>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, Announcement.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Announcement>): Announcement {
    return decodeMessage(buf, Announcement.codec(), opts)
  }
}

export interface LoadSnapshot {
  publicKey: Uint8Array<ArrayBuffer>
  atWallMs: number
  sequence: number
  cpuPercent: number
  memoryPercent: number
  memoryBytes: number
  processCpuPercent: number
  eventLoopDelayMs: number
  inFlight: number
  overloaded: boolean
  drill: boolean
  readyDatabases: string[]
  paths: Uint8Array<ArrayBuffer>
  lagsMs: number[]
  serviceCodes: Uint8Array<ArrayBuffer>
  moreReadyDatabases: string[]
  moreLagsMs: number[]
  moreServiceCodes: Uint8Array<ArrayBuffer>
  copies: CopyTables[]
  recipients: number
  expectedLoad: Uint8Array<ArrayBuffer>
}

export namespace LoadSnapshot {
  let _codec: Codec<LoadSnapshot>

  export const codec = (): Codec<LoadSnapshot> => {
    if (_codec == null) {
      _codec = message<LoadSnapshot>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.publicKey != null && obj.publicKey.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.publicKey)
        }

        if ((obj.atWallMs != null && obj.atWallMs !== 0)) {
          w.uint32(16)
          w.uint64Number(obj.atWallMs)
        }

        if ((obj.sequence != null && obj.sequence !== 0)) {
          w.uint32(24)
          w.uint64Number(obj.sequence)
        }

        if ((obj.cpuPercent != null && obj.cpuPercent !== 0)) {
          w.uint32(33)
          w.double(obj.cpuPercent)
        }

        if ((obj.memoryPercent != null && obj.memoryPercent !== 0)) {
          w.uint32(41)
          w.double(obj.memoryPercent)
        }

        if ((obj.memoryBytes != null && obj.memoryBytes !== 0)) {
          w.uint32(48)
          w.uint64Number(obj.memoryBytes)
        }

        if ((obj.processCpuPercent != null && obj.processCpuPercent !== 0)) {
          w.uint32(57)
          w.double(obj.processCpuPercent)
        }

        if ((obj.eventLoopDelayMs != null && obj.eventLoopDelayMs !== 0)) {
          w.uint32(65)
          w.double(obj.eventLoopDelayMs)
        }

        if ((obj.inFlight != null && obj.inFlight !== 0)) {
          w.uint32(72)
          w.uint32(obj.inFlight)
        }

        if ((obj.overloaded != null && obj.overloaded !== false)) {
          w.uint32(80)
          w.bool(obj.overloaded)
        }

        if ((obj.drill != null && obj.drill !== false)) {
          w.uint32(88)
          w.bool(obj.drill)
        }

        if (obj.readyDatabases != null && obj.readyDatabases.length > 0) {
          for (const value of obj.readyDatabases) {
            w.uint32(98)
            w.string(value)
          }
        }

        if ((obj.paths != null && obj.paths.byteLength > 0)) {
          w.uint32(106)
          w.bytes(obj.paths)
        }

        if (obj.lagsMs != null && obj.lagsMs.length > 0) {
          for (const value of obj.lagsMs) {
            w.uint32(113)
            w.double(value)
          }
        }

        if ((obj.serviceCodes != null && obj.serviceCodes.byteLength > 0)) {
          w.uint32(122)
          w.bytes(obj.serviceCodes)
        }

        if (obj.moreReadyDatabases != null && obj.moreReadyDatabases.length > 0) {
          for (const value of obj.moreReadyDatabases) {
            w.uint32(130)
            w.string(value)
          }
        }

        if (obj.moreLagsMs != null && obj.moreLagsMs.length > 0) {
          for (const value of obj.moreLagsMs) {
            w.uint32(137)
            w.double(value)
          }
        }

        if ((obj.moreServiceCodes != null && obj.moreServiceCodes.byteLength > 0)) {
          w.uint32(146)
          w.bytes(obj.moreServiceCodes)
        }

        if (obj.copies != null && obj.copies.length > 0) {
          for (const value of obj.copies) {
            w.uint32(154)
            CopyTables.codec().encode(value, w)
          }
        }

        if ((obj.recipients != null && obj.recipients !== 0)) {
          w.uint32(160)
          w.uint32(obj.recipients)
        }

        if ((obj.expectedLoad != null && obj.expectedLoad.byteLength > 0)) {
          w.uint32(170)
          w.bytes(obj.expectedLoad)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          publicKey: new Uint8Array(0),
          atWallMs: 0,
          sequence: 0,
          cpuPercent: 0,
          memoryPercent: 0,
          memoryBytes: 0,
          processCpuPercent: 0,
          eventLoopDelayMs: 0,
          inFlight: 0,
          overloaded: false,
          drill: false,
          readyDatabases: [],
          paths: new Uint8Array(0),
          lagsMs: [],
          serviceCodes: new Uint8Array(0),
          moreReadyDatabases: [],
          moreLagsMs: [],
          moreServiceCodes: new Uint8Array(0),
          copies: [],
          recipients: 0,
          expectedLoad: new Uint8Array(0)
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.publicKey = reader.bytes()
              break
            }
            case 2: {
              obj.atWallMs = reader.uint64Number()
              break
            }
            case 3: {
              obj.sequence = reader.uint64Number()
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
              obj.memoryBytes = reader.uint64Number()
              break
            }
            case 7: {
              obj.processCpuPercent = reader.double()
              break
            }
            case 8: {
              obj.eventLoopDelayMs = reader.double()
              break
            }
            case 9: {
              obj.inFlight = reader.uint32()
              break
            }
            case 10: {
              obj.overloaded = reader.bool()
              break
            }
            case 11: {
              obj.drill = reader.bool()
              break
            }
            case 12: {
              if (opts.limits?.readyDatabases != null && obj.readyDatabases.length === opts.limits.readyDatabases) {
                throw new MaxLengthError('Decode error - repeated field "readyDatabases" had too many elements')
              }

              obj.readyDatabases.push(reader.string())
              break
            }
            case 13: {
              obj.paths = reader.bytes()
              break
            }
            case 14: {
              if (opts.limits?.lagsMs != null && obj.lagsMs.length === opts.limits.lagsMs) {
                throw new MaxLengthError('Decode error - repeated field "lagsMs" had too many elements')
              }

              obj.lagsMs.push(reader.double())
              break
            }
            case 15: {
              obj.serviceCodes = reader.bytes()
              break
            }
            case 16: {
              if (opts.limits?.moreReadyDatabases != null && obj.moreReadyDatabases.length === opts.limits.moreReadyDatabases) {
                throw new MaxLengthError('Decode error - repeated field "moreReadyDatabases" had too many elements')
              }

              obj.moreReadyDatabases.push(reader.string())
              break
            }
            case 17: {
              if (opts.limits?.moreLagsMs != null && obj.moreLagsMs.length === opts.limits.moreLagsMs) {
                throw new MaxLengthError('Decode error - repeated field "moreLagsMs" had too many elements')
              }

              obj.moreLagsMs.push(reader.double())
              break
            }
            case 18: {
              obj.moreServiceCodes = reader.bytes()
              break
            }
            case 19: {
              if (opts.limits?.copies != null && obj.copies.length === opts.limits.copies) {
                throw new MaxLengthError('Decode error - repeated field "copies" had too many elements')
              }

              obj.copies.push(CopyTables.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.copies$
              } as object))
              break
            }
            case 20: {
              obj.recipients = reader.uint32()
              break
            }
            case 21: {
              obj.expectedLoad = reader.bytes()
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

  export function encode (obj: Partial<LoadSnapshot>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, LoadSnapshot.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<LoadSnapshot>): LoadSnapshot {
    return decodeMessage(buf, LoadSnapshot.codec(), opts)
  }
}

export interface CopyTables {
  database: number
  tables: TableDigest[]
  partial: boolean
}

export namespace CopyTables {
  let _codec: Codec<CopyTables>

  export const codec = (): Codec<CopyTables> => {
    if (_codec == null) {
      _codec = message<CopyTables>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.database != null && obj.database !== 0)) {
          w.uint32(8)
          w.uint32(obj.database)
        }

        if (obj.tables != null && obj.tables.length > 0) {
          for (const value of obj.tables) {
            w.uint32(18)
            TableDigest.codec().encode(value, w)
          }
        }

        if ((obj.partial != null && obj.partial !== false)) {
          w.uint32(24)
          w.bool(obj.partial)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          database: 0,
          tables: [],
          partial: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.database = reader.uint32()
              break
            }
            case 2: {
              if (opts.limits?.tables != null && obj.tables.length === opts.limits.tables) {
                throw new MaxLengthError('Decode error - repeated field "tables" had too many elements')
              }

              obj.tables.push(TableDigest.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.tables$
              } as object))
              break
            }
            case 3: {
              obj.partial = reader.bool()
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

export interface TableDigest {
  name: string
  digest: string
}

export namespace TableDigest {
  let _codec: Codec<TableDigest>

  export const codec = (): Codec<TableDigest> => {
    if (_codec == null) {
      _codec = message<TableDigest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.digest != null && obj.digest !== '')) {
          w.uint32(18)
          w.string(obj.digest)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          digest: ''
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
              obj.digest = reader.string()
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

export interface SyncLines {
  lines: SyncLine[]
}

export namespace SyncLines {
  let _codec: Codec<SyncLines>

  export const codec = (): Codec<SyncLines> => {
    if (_codec == null) {
      _codec = message<SyncLines>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.lines != null && obj.lines.length > 0) {
          for (const value of obj.lines) {
            w.uint32(10)
            SyncLine.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          lines: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.lines != null && obj.lines.length === opts.limits.lines) {
                throw new MaxLengthError('Decode error - repeated field "lines" had too many elements')
              }

              obj.lines.push(SyncLine.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.lines$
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

  export function encode (obj: Partial<SyncLines>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, SyncLines.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SyncLines>): SyncLines {
    return decodeMessage(buf, SyncLines.codec(), opts)
  }
}

export interface SyncLine {
  envelope: Uint8Array<ArrayBuffer>
  state: number
  leave: Uint8Array<ArrayBuffer>
  ageMs: number
}

export namespace SyncLine {
  let _codec: Codec<SyncLine>

  export const codec = (): Codec<SyncLine> => {
    if (_codec == null) {
      _codec = message<SyncLine>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.envelope != null && obj.envelope.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.envelope)
        }

        if ((obj.state != null && obj.state !== 0)) {
          w.uint32(16)
          w.uint32(obj.state)
        }

        if ((obj.leave != null && obj.leave.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.leave)
        }

        if ((obj.ageMs != null && obj.ageMs !== 0)) {
          w.uint32(32)
          w.uint64Number(obj.ageMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          envelope: new Uint8Array(0),
          state: 0,
          leave: new Uint8Array(0),
          ageMs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.envelope = reader.bytes()
              break
            }
            case 2: {
              obj.state = reader.uint32()
              break
            }
            case 3: {
              obj.leave = reader.bytes()
              break
            }
            case 4: {
              obj.ageMs = reader.uint64Number()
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

export interface SyncRequest {
  kind: number
  salt: number
  count: number
  digest: Uint8Array<ArrayBuffer>
  bucketCount: number
  buckets: Uint8Array<ArrayBuffer>
  known: Uint8Array<ArrayBuffer>
  lines: Uint8Array<ArrayBuffer>
  encoding: number
}

export namespace SyncRequest {
  let _codec: Codec<SyncRequest>

  export const codec = (): Codec<SyncRequest> => {
    if (_codec == null) {
      _codec = message<SyncRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if ((obj.salt != null && obj.salt !== 0)) {
          w.uint32(21)
          w.fixed32(obj.salt)
        }

        if ((obj.count != null && obj.count !== 0)) {
          w.uint32(24)
          w.uint32(obj.count)
        }

        if ((obj.digest != null && obj.digest.byteLength > 0)) {
          w.uint32(34)
          w.bytes(obj.digest)
        }

        if ((obj.bucketCount != null && obj.bucketCount !== 0)) {
          w.uint32(40)
          w.uint32(obj.bucketCount)
        }

        if ((obj.buckets != null && obj.buckets.byteLength > 0)) {
          w.uint32(50)
          w.bytes(obj.buckets)
        }

        if ((obj.known != null && obj.known.byteLength > 0)) {
          w.uint32(58)
          w.bytes(obj.known)
        }

        if ((obj.lines != null && obj.lines.byteLength > 0)) {
          w.uint32(66)
          w.bytes(obj.lines)
        }

        if ((obj.encoding != null && obj.encoding !== 0)) {
          w.uint32(72)
          w.uint32(obj.encoding)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          salt: 0,
          count: 0,
          digest: new Uint8Array(0),
          bucketCount: 0,
          buckets: new Uint8Array(0),
          known: new Uint8Array(0),
          lines: new Uint8Array(0),
          encoding: 0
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
              obj.salt = reader.fixed32()
              break
            }
            case 3: {
              obj.count = reader.uint32()
              break
            }
            case 4: {
              obj.digest = reader.bytes()
              break
            }
            case 5: {
              obj.bucketCount = reader.uint32()
              break
            }
            case 6: {
              obj.buckets = reader.bytes()
              break
            }
            case 7: {
              obj.known = reader.bytes()
              break
            }
            case 8: {
              obj.lines = reader.bytes()
              break
            }
            case 9: {
              obj.encoding = reader.uint32()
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

  export function encode (obj: Partial<SyncRequest>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, SyncRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SyncRequest>): SyncRequest {
    return decodeMessage(buf, SyncRequest.codec(), opts)
  }
}

export interface SyncAnswer {
  kind: number
  prints: Uint8Array<ArrayBuffer>
  lines: Uint8Array<ArrayBuffer>
  encoding: number
  wanted: Uint8Array<ArrayBuffer>
  partial: boolean
}

export namespace SyncAnswer {
  let _codec: Codec<SyncAnswer>

  export const codec = (): Codec<SyncAnswer> => {
    if (_codec == null) {
      _codec = message<SyncAnswer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.kind != null && obj.kind !== 0)) {
          w.uint32(8)
          w.uint32(obj.kind)
        }

        if ((obj.prints != null && obj.prints.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.prints)
        }

        if ((obj.lines != null && obj.lines.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.lines)
        }

        if ((obj.encoding != null && obj.encoding !== 0)) {
          w.uint32(32)
          w.uint32(obj.encoding)
        }

        if ((obj.wanted != null && obj.wanted.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.wanted)
        }

        if ((obj.partial != null && obj.partial !== false)) {
          w.uint32(48)
          w.bool(obj.partial)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          kind: 0,
          prints: new Uint8Array(0),
          lines: new Uint8Array(0),
          encoding: 0,
          wanted: new Uint8Array(0),
          partial: false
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
              obj.prints = reader.bytes()
              break
            }
            case 3: {
              obj.lines = reader.bytes()
              break
            }
            case 4: {
              obj.encoding = reader.uint32()
              break
            }
            case 5: {
              obj.wanted = reader.bytes()
              break
            }
            case 6: {
              obj.partial = reader.bool()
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

  export function encode (obj: Partial<SyncAnswer>): Uint8Array<ArrayBuffer> {
    return encodeMessage(obj, SyncAnswer.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SyncAnswer>): SyncAnswer {
    return decodeMessage(buf, SyncAnswer.codec(), opts)
  }
}
