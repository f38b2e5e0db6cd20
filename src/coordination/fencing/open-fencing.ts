/** Connects the check of fencing tokens to the data folder and to the other members. */
import type { Closers } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { MessagesPlane } from '../../mesh/messages/open-messages.ts'
import type { Agreement } from '../agreement.ts'
import { Fencing } from './fencing.ts'
import { RecordFile } from './record-file.ts'
import { SharedRecord } from './shared-record.ts'

/** Type of the request that carries a node's record. The reply is the merged record. */
const RECORD_TYPE = 'reedbase.coordination.tokens'
const REPLY_MS_MAX = 10_000

interface OpenFencingDeps extends PlaneDeps {
  readonly agreement: Agreement
  readonly store: string
  readonly membership: MembershipPlane
  readonly messages: Pick<MessagesPlane, 'product'>
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function openFencing(
  deps: OpenFencingDeps,
  closers: Pick<Closers, 'keep'>,
): Promise<Fencing> {
  const { agreement, membership, messages, dataDir, log } = deps
  const { members, access, nameOf, listeners } = membership
  // Members of another group count their tokens on their own.
  const sharesLeases = (peerId: string): boolean => {
    const own = members.self.record.coordination
    const other = members.member(peerId)?.signed.record.coordination
    return access.isAllowed(peerId) && (own === undefined || other === undefined || own === other)
  }
  // A leaf leaves its record with the hubs. Asking other leaves would keep them all connected.
  const isAsked = (peerId: string): boolean =>
    sharesLeases(peerId) && !members.topology.isFellowLeaf(peerId)
  const file = new RecordFile(dataDir)
  const stored = await file.read()
  if (stored?.isRestored === true)
    log.warn(
      { nextStep: 'If no other member is left, run rdb coordination:raise-tokens once.' },
      'the data folder was restored or copied: coordination gives no lease until another member confirms the highest fencing token',
    )
  const shared = new SharedRecord({
    ...deps,
    file,
    stored,
    peers: () =>
      members
        .members()
        // A member on probation after a failure answers, although it takes no queries yet.
        .filter((member) => isActive(member) || member.probationUntilMs !== null)
        .map(({ signed }) => signed.record.peerId)
        .filter(isAsked),
    ask: (peerId, record) =>
      messages.product.request({ peerId, name: nameOf(peerId) }, RECORD_TYPE, record, {
        timeoutMs: REPLY_MS_MAX,
      }),
  })
  closers.keep('record of fencing tokens', shared)
  messages.product.handle(RECORD_TYPE, ({ from, body }) =>
    sharesLeases(from.peerId) ? shared.handleRecord(body, from.peerId) : null,
  )
  listeners.add({
    handleEvent: ({ type, record: { peerId } }) => {
      if ((type === 'member-joined' || type === 'member-returning') && isAsked(peerId))
        shared.handleJoined(peerId)
      else if (type === 'member-failed' || type === 'member-left') shared.handleGone(peerId)
    },
  })
  // `Agreement` reports changed values when it gets a group or etcd.
  agreement.observe({ handleValuesChanged: () => shared.begin() })
  return new Fencing({ ...deps, shared })
}
