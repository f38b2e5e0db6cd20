/**
 * Encodes commands, which are the data of log entries, and the whole state, the data of snapshots.
 */
import type { Command, CoordinationSnapshot, RemovalCause } from '../core/commands.ts'
import type { AgreedValue } from '../core/types.ts'
import type { Claim, LeaseHolder } from '../leases/core/types.ts'
import { contain, type Decoded } from '../../mesh/membership/wire/decoding.ts'
import * as wire from './generated/coordination.ts'
import { counted, malformed, named, present } from './consensus.ts'

const idForm = /^[0-9a-f]{32}$/
const idBytes = 16
const removalCauses: readonly (RemovalCause | null)[] = [null, 'released', 'expired']

/** @throws RangeError when an id is not 32 hexadecimal digits */
export function encodeCommand(command: Command): Uint8Array {
  const message = { id: idToWire(command.id), atWallMs: command.atWallMs }
  switch (command.kind) {
    case 'claim':
      return wire.Command.encode({ ...message, claim: claimToWire(command.claim) })
    case 'remove-claims':
      return wire.Command.encode({
        ...message,
        removal: {
          claimIds: command.claimIds.map(idToWire),
          cause: removalCauses.indexOf(command.cause),
        },
      })
    case 'change': {
      const { key, value, ifVersion } = command.change
      return wire.Command.encode({
        ...message,
        change: {
          key,
          ...(value === null ? {} : { value }),
          ...(ifVersion === null ? {} : { ifVersion }),
        },
      })
    }
  }
}

export function decodeCommand(bytes: Uint8Array): Decoded<Command> {
  return contain(() => commandFromWire(wire.Command.decode(bytes)))
}

export function encodeState(state: CoordinationSnapshot): Uint8Array {
  return wire.State.encode({
    claims: state.claims.map(({ claim, token, heldSinceWallMs }) => ({
      claim: claimToWire(claim),
      token,
      heldSinceWallMs,
    })),
    values: [...state.values],
    removedClaimIds: state.removedClaimIds.map(idToWire),
    changes: state.changes.map(({ commandId, reply }) => ({
      commandId: idToWire(commandId),
      version: reply.version,
      conflict: reply.kind === 'conflict',
    })),
  })
}

export function decodeState(bytes: Uint8Array): Decoded<CoordinationSnapshot> {
  return contain(() => {
    const state = wire.State.decode(bytes)
    return {
      claims: state.claims.map(({ claim, token, heldSinceWallMs }) => ({
        claim: claimFromWire(claim),
        token: counted(token, 'a token'),
        heldSinceWallMs: counted(heldSinceWallMs, 'a time'),
      })),
      values: state.values.map(valueFromWire),
      removedClaimIds: state.removedClaimIds.map(idFromWire),
      changes: state.changes.map(({ commandId, version, conflict }) => ({
        commandId: idFromWire(commandId),
        reply: {
          kind: conflict ? ('conflict' as const) : ('changed' as const),
          version: counted(version, 'a version'),
        },
      })),
    }
  })
}

export function idToWire(id: string): Uint8Array<ArrayBuffer> {
  if (!idForm.test(id)) throw new RangeError(`'${id}' does not have 32 hexadecimal digits`)
  return new Uint8Array(Buffer.from(id, 'hex'))
}

export function idFromWire(bytes: Uint8Array): string {
  return bytes.length === idBytes ? Buffer.from(bytes).toString('hex') : malformed('an id')
}

export function holderToWire({ peerId, name, purpose }: LeaseHolder): wire.Holder {
  return { peerId, name, purpose }
}

export function holderFromWire(message: wire.Holder | undefined): LeaseHolder {
  const { peerId, name, purpose } = present(message, 'a holder')
  return { peerId: named(peerId, 'the node of a holder'), name, purpose }
}

export function valueFromWire({ key, value, version }: wire.Value): AgreedValue {
  return { key: named(key, 'a key'), value, version: counted(version, 'a version') }
}

function commandFromWire(message: wire.Command): Command {
  const head = { id: idFromWire(message.id), atWallMs: counted(message.atWallMs, 'a time') }
  const { claim, removal, change } = message
  if (claim !== undefined) return { ...head, kind: 'claim', claim: claimFromWire(claim) }
  if (removal !== undefined)
    return {
      ...head,
      kind: 'remove-claims',
      claimIds: removal.claimIds.map(idFromWire),
      cause: removalCauses[removal.cause] ?? malformed('the cause of a removal'),
    }
  if (change === undefined) return malformed('the kind of a command')
  const ifVersion =
    change.ifVersion === undefined ? null : counted(change.ifVersion, 'the version of a condition')
  return {
    ...head,
    kind: 'change',
    change: { key: named(change.key, 'a key'), value: change.value ?? null, ifVersion },
  }
}

function claimToWire({ id, lease, holder, ttlMs }: Claim): wire.Claim {
  return { id: idToWire(id), lease, holder: holderToWire(holder), ttlMs }
}

function claimFromWire(message: wire.Claim | undefined): Claim {
  const { id, lease, holder, ttlMs } = present(message, 'a claim')
  if (!(ttlMs > 0 && ttlMs < Infinity)) return malformed('the time of a claim')
  return {
    id: idFromWire(id),
    lease: named(lease, 'the name of a lease'),
    holder: holderFromWire(holder),
    ttlMs,
  }
}
