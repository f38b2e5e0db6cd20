import { mkdtemp, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { LongLogs } from '../../../src/databases/local/long-log.ts'

it('reports the long log beside a linked file, until it is gone', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'long-log-'))
  const [real, path] = [join(folder, 'shop.duckdb'), join(folder, 'link.duckdb')]
  await Promise.all([writeFile(real, ''), writeFile(`${real}.wal`, ''), symlink(real, path)])
  await truncate(`${real}.wal`, 2 ** 26)
  const [logs, file] = [new LongLogs(), { path }]
  await expect.poll(() => logs.bytesOf(file)).toBe(2 ** 26)
  await rm(folder, { recursive: true })
  await expect.poll(() => logs.bytesOf(file)).toBeNull()
})
