import { expect, it, vi } from 'vitest'
import { BlockWriter } from '../../../../../src/databases/replication/follower/block-writer.ts'

it('flushes large writes in portions, one at a time, and leaves no full portion', async () => {
  const disk = Promise.withResolvers<void>()
  const block = new Uint8Array(16 << 20)
  const write = vi.fn().mockResolvedValue({ bytesWritten: block.length })
  const datasync = vi.fn(() => disk.promise)
  const writer = new BlockWriter({ write, datasync })
  await writer.write(block, 0)
  expect(datasync).not.toHaveBeenCalled()
  const flushing = writer.write(block, 0)
  await writer.write(block, 0)
  await writer.write(block, 0)
  expect(datasync).toHaveBeenCalledTimes(1)
  disk.resolve()
  await flushing
  expect(datasync).toHaveBeenCalledTimes(2)
})
