import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import {
  passwordIn,
  readPassFile,
} from '../../../../../src/engines/postgres/connections/pass-file.ts'

describe('a password file', () => {
  const key = { host: 'db1', port: 5432, database: 'users', user: 'app' }

  it('gives the first line that matches, with escapes and wildcards', () => {
    const text =
      '# db1:5432:users:app:comment\ndb2:*:*:*:no\nbroken\ndb1:5432:users:app:a\\:b\\\\c:d\n*:*:*:*:last\n'
    expect(passwordIn(text, key)).toBe('a:b\\c:d')
    expect(passwordIn(text, { ...key, port: 5433 })).toBe('last')
    expect(passwordIn('db1:5432:users:app:x', { ...key, user: 'other' })).toBeNull()
    expect(passwordIn('localhost:5432:users:app:by socket', { ...key, host: '/run' })).toBe(
      'by socket',
    )
    expect(passwordIn('localhost:5432:users:app:x', key)).toBeNull()
  })

  it('is refused when others may read it', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'pass-file-'))
    try {
      const path = join(folder, 'pass')
      await writeFile(path, '*:*:*:*:secret\n', { mode: 0o600 })
      await expect(readPassFile(path, key)).resolves.toBe('secret')
      await chmod(path, 0o640)
      await expect(readPassFile(path, key)).rejects.toMatchObject({ code: 'ERR_DATABASE_PATH' })
      await expect(readPassFile(join(folder, 'none'), key)).rejects.toMatchObject({
        code: 'ERR_DATABASE_PATH',
      })
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
