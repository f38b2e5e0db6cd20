/**
 * Member records and leave messages as bytes (`MemberRecord` and `MemberLeave` in
 * membership.proto), and the bounds that both sides check.
 */
import { BlockList, isIP } from 'node:net'
import * as wire from './generated/membership.ts'
import {
  LABELS_MAX,
  labelsFault,
  labelTexts,
  readLabel,
  type Label,
} from '../../../base/core/labels.ts'
import {
  databaseNameForm,
  engineForm,
  labelForm,
  softwareVersionForm,
} from '../../../base/name-forms.ts'
import { isPrice, PRICED_DATACENTERS_MAX, type Prices } from '../core/prices.ts'
import { type MemberRecord, NODE_ROLES, type SeenPromotion } from '../core/types.ts'
import { copyServerFromWire, copyServerToWire, isValidTimeline } from './copy-server.ts'
import { contain, isCount, refuse, type Decoded } from './decoding.ts'
import { packServers, unpackServers } from './packed-servers.ts'
import { peerIdOfPublicKey, publicKeyBytes, publicKeyOfPeerId } from './peer-id.ts'

/**
 * Bounds of a member record. A record that outgrows a datagram travels by gossipsub and sync only.
 */
export const recordBounds = {
  recordBytesMax: 32 << 10,
  /** A larger record has its servers compressed. Some 250 databases with short names fit. */
  plainBytesMax: 8 << 10,
  multiaddrsMax: 8,
  multiaddrCharactersMax: 256,
  databasesMax: 256,
  /** Databases in the first of the record's two lists. */
  firstDatabases: 64,
  alertReceiversMax: 16,
  promotionsMax: 64,
  capacityMax: 1_000_000,
  /** A datagram's header has 48 bits for the epoch. */
  epochMax: 2 ** 48 - 1,
} as const

const coordinationForm = /^(?:etcd|[0-9a-f]{8})$/

/** Segments of visible ASCII. The dialler checks whether they form a known address. */
const multiaddrForm = /^(?:\/[\x21-\x2e\x30-\x7e]+)+$/

/**
 * Unspecified, broadcast and multicast addresses, at which a ping would reach this host or many.
 * Compared as bytes, because each has many spellings.
 */
const noHosts = new BlockList()
for (const [network, prefix] of [
  ['0.0.0.0', 8],
  ['224.0.0.0', 4],
  ['255.255.255.255', 32],
] as const)
  noHosts.addSubnet(network, prefix, 'ipv4')
for (const [network, prefix] of [
  ['::', 128],
  ['ff00::', 8],
  ['::ffff:0.0.0.0', 104],
  ['::ffff:224.0.0.0', 100],
  ['::ffff:255.255.255.255', 128],
] as const)
  noHosts.addSubnet(network, prefix, 'ipv6')

function isReachableHost(host: string): boolean {
  const family = isIP(host)
  // A zone names an interface of the reading host.
  if (family === 0 || host.length > 64 || host.includes('%')) return false
  return !noHosts.check(host, family === 4 ? 'ipv4' : 'ipv6')
}

/** Why a record is invalid, or null. */
export function findFault(record: MemberRecord): string | null {
  const { tcpMultiaddrs, udpPort, capacity, wireVersion } = record
  for (const field of ['name', 'datacenter', 'rack'] as const)
    if (!labelForm.test(record[field]) && (field === 'name' || record[field] !== ''))
      return `the ${field} is not up to 63 letters, digits, dots, hyphens and underscores`
  if (!isCount(record.incarnation)) return 'the incarnation is out of range'
  if (tcpMultiaddrs.length > recordBounds.multiaddrsMax) return 'more than 8 multiaddrs'
  if (
    tcpMultiaddrs.some(
      (address) =>
        address.length > recordBounds.multiaddrCharactersMax || !multiaddrForm.test(address),
    )
  )
    return 'a multiaddr is malformed'
  if (!isReachableHost(record.udpHost)) return 'the UDP host is not the IP address of one host'
  if (!isCount(udpPort) || udpPort < 1 || udpPort > 65_535) return 'the UDP port is out of range'
  if (record.datagramPublicKey.length !== 32) return 'the datagram key is not 32 bytes'
  if (!isCount(record.datagramEpoch) || record.datagramEpoch > recordBounds.epochMax)
    return 'the datagram epoch is out of range'
  if (!isCount(record.nameSinceMs) || record.nameSinceMs > recordBounds.epochMax)
    return 'the age of the name is out of range'
  if (!(capacity > 0 && capacity <= recordBounds.capacityMax)) return 'the capacity is out of range'
  if (!softwareVersionForm.test(record.softwareVersion)) return 'the software version is malformed'
  if (record.softwareBuild !== undefined && !softwareVersionForm.test(record.softwareBuild))
    return 'the software build is malformed'
  if (!isCount(wireVersion) || wireVersion > 65_535) return 'the wire version is out of range'
  if (!record.databases.every(({ engine }) => engineForm.test(engine)))
    return 'a database engine is malformed'
  if (!coordinationForm.test(record.coordination ?? 'etcd'))
    return 'the coordination group is malformed'
  if (record.prices !== undefined && !arePrices(record.prices)) return 'a price is malformed'
  if (record.promotions?.every(isPromotion) === false) return 'a promotion is malformed'
  if (!/^-?\d{0,20}$/.test(record.allDatabasesOf ?? '')) return 'a system identifier is malformed'
  const names = record.databases.map(({ name }) => name)
  return (
    labelsFault(Object.entries(record.labels)) ??
    databasesFault(names) ??
    (new Set(names).size === names.length ? null : 'a database is offered twice')
  )
}

function isPromotion({ database, system, timeline, foundedMs }: SeenPromotion): boolean {
  return (
    databaseNameForm.test(database) && isValidTimeline({ system, timeline }) && isCount(foundedMs)
  )
}

function arePrices({ perGb, perGbTo, perSecond }: Prices): boolean {
  return (
    isPrice(perGb ?? 0) &&
    isPrice(perSecond ?? 0) &&
    perGbTo.every((to) => labelForm.test(to.datacenter) && isPrice(to.perGb))
  )
}

/** Why a list of database names is invalid, or null. */
export function databasesFault(names: readonly string[]): string | null {
  if (names.length > recordBounds.databasesMax) return 'more than 256 databases'
  return names.every((name) => databaseNameForm.test(name))
    ? null
    : 'a database name is not up to 63 letters, digits, underscores and hyphens'
}

/** @throws RangeError when the record exceeds the bounds, which only a bug can cause */
export function encodeRecord(record: MemberRecord): Uint8Array {
  const fault = findFault(record)
  if (fault !== null) throw new RangeError(`a record that no member would accept: ${fault}`)
  let bytes = encodeWithServers(record, 'plain')
  if (bytes.length > recordBounds.plainBytesMax) bytes = encodeWithServers(record, 'packed')
  if (bytes.length > recordBounds.recordBytesMax) bytes = encodeWithServers(record, 'none')
  if (bytes.length > recordBounds.recordBytesMax)
    throw new RangeError('a record that no member would accept: it is longer than 32 KiB')
  return bytes
}

function encodeWithServers(record: MemberRecord, servers: 'plain' | 'packed' | 'none'): Uint8Array {
  const { peerId, prices, ...fields } = record
  const { perGb = null, perGbTo = [], perSecond = null } = prices ?? {}
  const databases = record.databases.map(
    ({ name, role, engine, server, hasServerRoles, hasStrongReads }) => ({
      name,
      primary: role === 'primary',
      engine,
      ...(hasServerRoles && { serverRoles: true }),
      ...(hasStrongReads && { strongReads: true }),
      ...(server && servers === 'plain' && { server: copyServerToWire(server, record) }),
    }),
  )
  const packed =
    servers === 'packed'
      ? record.databases.map(({ server }) => server && copyServerToWire(server, record))
      : []
  return wire.MemberRecord.encode({
    ...fields,
    ...(packed.some(Boolean) && { packedServers: packServers(packed) }),
    publicKey: toWire(publicKeyOfPeerId(peerId)),
    tcpMultiaddrs: [...record.tcpMultiaddrs],
    datagramPublicKey: toWire(record.datagramPublicKey),
    databases: databases.slice(0, recordBounds.firstDatabases),
    moreDatabases: databases.slice(recordBounds.firstDatabases),
    labels: [...labelTexts(record.labels)],
    alertReceivers: [...(record.alertReceivers ?? [])],
    promotions: [...(record.promotions ?? [])],
    coordination: record.coordination ?? '',
    softwareBuild: record.softwareBuild ?? '',
    ...(perGb !== null && { pricePerGb: perGb }),
    pricesTo: [...perGbTo],
    ...(perSecond !== null && { pricePerSecond: perSecond }),
  })
}

export function decodeRecord(bytes: Uint8Array): Decoded<MemberRecord> {
  if (bytes.length > recordBounds.recordBytesMax) return refuse('the record is longer than 32 KiB')
  const message = contain(() =>
    wire.MemberRecord.decode(bytes, {
      limits: {
        tcpMultiaddrs: recordBounds.multiaddrsMax,
        databases: recordBounds.firstDatabases,
        moreDatabases: recordBounds.databasesMax - recordBounds.firstDatabases,
        labels: LABELS_MAX,
        alertReceivers: recordBounds.alertReceiversMax,
        promotions: recordBounds.promotionsMax,
        pricesTo: PRICED_DATACENTERS_MAX,
      },
    }),
  )
  if (!message.ok) return message
  const {
    publicKey,
    databases,
    moreDatabases,
    labels: labelled,
    promotions,
    alertReceivers,
    coordination,
    softwareBuild,
    pricePerGb: perGb = null,
    pricesTo: perGbTo,
    pricePerSecond: perSecond = null,
    role: statedRole,
    packedServers,
    ...fields
  } = message.value
  const packed = unpackServers(packedServers, recordBounds.databasesMax)
  if (!packed.ok) return packed
  const role = NODE_ROLES.find((known) => known === statedRole)
  const peerId = peerIdOfPublicKey(publicKey)
  if (peerId === null) return refuse('the public key is not 32 bytes')
  const labels = labelled.map(readLabel)
  // Duplicates must be found here, because an object keeps only one of two equal keys.
  const labelFault = labels.every((label): label is Label => label !== null)
    ? labelsFault(labels)
    : 'a label is malformed'
  if (labelFault !== null) return refuse(labelFault)
  const record: MemberRecord = {
    peerId,
    ...fields,
    ...(role && { role }),
    databases: [...databases, ...moreDatabases].map(
      ({ name, primary, engine, server: plain, serverRoles, strongReads }, index) => {
        const sent = plain ?? packed.value[index]
        const server =
          sent === undefined ? null : copyServerFromWire(sent, { peerId, name: fields.name })
        const role = primary ? 'primary' : 'replica'
        return {
          name,
          role,
          engine,
          ...(server !== null && { server }),
          ...(serverRoles === true && { hasServerRoles: serverRoles }),
          ...(strongReads === true && { hasStrongReads: strongReads }),
        }
      },
    ),
    labels: Object.fromEntries(labels as readonly Label[]),
    ...(alertReceivers.length === 0 ? {} : { alertReceivers }),
    ...(promotions.length === 0 ? {} : { promotions }),
    ...(coordination === '' ? {} : { coordination }),
    ...(softwareBuild === '' ? {} : { softwareBuild }),
    ...((perGb ?? perSecond ?? perGbTo[0]) !== undefined && {
      prices: { perGb, perGbTo, perSecond },
    }),
  }
  const fault = findFault(record)
  return fault === null ? { ok: true, value: record } : refuse(fault)
}

export interface Leave {
  readonly peerId: string
  readonly incarnation: number
}

/** @throws RangeError when the incarnation is out of range */
export function encodeLeave(leave: Leave): Uint8Array {
  if (!isCount(leave.incarnation)) throw new RangeError('the incarnation is out of range')
  return wire.MemberLeave.encode({
    publicKey: toWire(publicKeyOfPeerId(leave.peerId)),
    incarnation: leave.incarnation,
  })
}

export function decodeLeave(bytes: Uint8Array): Decoded<Leave> {
  if (bytes.length > 2 * publicKeyBytes) return refuse('the leave message is too long')
  const message = contain(() => wire.MemberLeave.decode(bytes))
  if (!message.ok) return message
  const peerId = peerIdOfPublicKey(message.value.publicKey)
  if (peerId === null) return refuse('the public key is not 32 bytes')
  if (!isCount(message.value.incarnation)) return refuse('the incarnation is out of range')
  return { ok: true, value: { peerId, incarnation: message.value.incarnation } }
}

/** Satisfies the generated types, which exclude shared memory. */
export function toWire(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return bytes.buffer instanceof ArrayBuffer
    ? (bytes as Uint8Array<ArrayBuffer>)
    : new Uint8Array(bytes)
}
