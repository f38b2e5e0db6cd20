/**
 * Makes a primary of a follower that the record names. Its spare slot becomes the file, so
 * nothing is copied, and reads go on meanwhile. It can be repeated after a crash.
 */
import { randomBytes } from 'node:crypto'
import { mkdir, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { State } from '../core/state.ts'
import type { Follower } from '../follower/follower.ts'
import { PrimaryFile } from '../handover/primary-file.ts'
import type { Replica } from '../replica.ts'
import type { SwitchPoint } from './core/record.ts'
import { historyAfter } from './core/succession.ts'
import type { Receiver } from './receiver.ts'

export interface Promotion {
  readonly replica: Replica
  readonly follower: Follower
  readonly receiver: Pick<Receiver, 'logAfter'>
  readonly switchPoint: SwitchPoint
}

/** Does nothing if a handover has promoted the follower meanwhile. */
export async function promote({
  replica,
  follower,
  receiver,
  switchPoint,
}: Promotion): Promise<void> {
  await replica.untilSettled()
  await replica.exclusively(follower, async () => {
    await follower.close()
    const state = follower.store.served?.state
    if (state === undefined) throw new Error('the copy is damaged')
    const path = replica.primaryPathOf(state.description)
    const file = await buildFile(replica, follower, state, path)
    await file.sync()
    await file.placeFor(replica)
    await file.appendLog(await receiver.logAfter(state))
    const history = historyAfter(switchPoint, state.stamp, randomBytes(8).toString('hex'))
    await file.install(replica, { follower, description: state.description, history })
  })
}

async function buildFile(
  { folder, closing }: Replica,
  { store }: Follower,
  state: State,
  path: string,
): Promise<PrimaryFile> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const file = await PrimaryFile.at(path, state.description)
  // A file cannot be renamed onto another disk.
  if ((await stat(file.folder)).dev === (await stat(folder)).dev)
    return file.with(await store.takeSpare(closing))
  if (await file.build(state, store, closing)) return file
  throw new Error('the copy is damaged')
}
