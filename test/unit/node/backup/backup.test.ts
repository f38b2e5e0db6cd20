import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import {
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openDataFolder } from '../../../../src/base/files/data-folder.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { readGroup, writeGroup } from '../../../../src/coordination/group/group-file.ts'
import { writeSavedRole } from '../../../../src/databases/replication/handover/saved-role.ts'
import { writeHistory } from '../../../../src/databases/replication/source/history-file.ts'
import { loadOrCreateIdentity } from '../../../../src/mesh/identity.ts'
import { encodeArchive, type Manifest, readArchive } from '../../../../src/node/backup/archive.ts'
import { type BackupOptions, writeBackup } from '../../../../src/node/backup/backup.ts'
import { checkAtStart } from '../../../../src/node/backup/folder-check.ts'
import { FOLDER_CONTENTS } from '../../../../src/node/backup/folder-contents.ts'
import { restoreBackup } from '../../../../src/node/backup/restore.ts'
import { readStartFile, writeStartFile } from '../../../../src/node/restarts/start-file.ts'
import {
  loadHttpTokens,
  saveHttpTokens,
} from '../../../../src/servers/access/tokens/tokens-file.ts'

const { signal } = new AbortController()
let folder: string
const at = (name: string): string => join(folder, name)

async function put(name: string, content: string | Buffer = name): Promise<void> {
  await mkdir(dirname(at(name)), { recursive: true })
  await writeFile(at(name), content, { mode: 0o600 })
}

function backUp(options: Partial<BackupOptions> = {}) {
  const given = { dataDir: at('old'), file: at('b.tar'), withHistory: true, optionFiles: [] }
  const databases = { withDatabases: true, databasePaths: [], knownDatabases: [], configPath: null }
  const exportServed = (): Promise<void> => Promise.reject(new Error('no node runs'))
  return writeBackup({
    ...given,
    ...databases,
    exportServed,
    cluster: null,
    version: '1',
    wallMs: 0,
    signal,
    ...options,
  })
}

function restore(replaces = false, withDatabases = true) {
  const given = { dataDir: at('new'), file: at('b.tar'), wallMs: 0, signal }
  return restoreBackup({ ...given, replaces, withDatabases })
}

async function writeArchive(manifest: Manifest, names: readonly string[]): Promise<void> {
  const files = names.map((name) => ({ name, content: Buffer.from('x'), modifiedWallMs: 0 }))
  await writeFile(at('b.tar'), encodeArchive(manifest, Readable.from(files)))
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-backup-'))
  for (const name of ['users.json', 'history/events.csv', 'node.log']) await put(`old/${name}`)
  await loadOrCreateIdentity({ path: at('old') })
})

afterEach(() => rm(folder, { recursive: true }))

/** Older versions of macOS have only shasum. */
const UNPACK_AND_CHECK = 'tar -xf b.tar && "$(command -v sha256sum || echo shasum)" -c SHA256SUMS'

describe('a backup', () => {
  it('is private, and tar and sha256sum read it', async () => {
    await backUp()
    expect((await stat(at('b.tar'))).mode & 0o777).toBe(0o600)
    expect(execFileSync('sh', ['-c', UNPACK_AND_CHECK], { cwd: folder, encoding: 'utf8' })).toBe(
      'reedbase-backup.json: OK\nidentity.key: OK\nusers.json: OK\nhistory/events.csv: OK\n',
    )
  })

  it('keeps files in the folder that options name, and reports what it leaves out', async () => {
    for (const name of ['old/tls/cert.pem', 'old/notes.txt', 'key.pem']) await put(name)
    const optionFiles = [at('old/tls/cert.pem'), at('key.pem')]
    expect(await backUp({ optionFiles, withHistory: false })).toMatchObject({
      files: ['identity.key', 'users.json', 'tls/cert.pem'],
      outsideFiles: [at('key.pem')],
      unknownFiles: ['notes.txt'],
    })
  })

  it('replaces only an earlier backup of the same node', async () => {
    await backUp()
    await backUp()
    await put('other/letter.txt')
    await loadOrCreateIdentity({ path: at('other') })
    await expect(backUp({ dataDir: at('other') })).rejects.toThrow('not a backup of this node')
    await expect(backUp({ file: at('other/letter.txt') })).rejects.toThrow('exists')
    await expect(backUp({ file: at('old/b.tar') })).rejects.toThrow('is in the data folder')
    await expect(backUp({ file: at('no/b.tar') })).rejects.toThrow('cannot be written')
    await expect(backUp({ dataDir: at('no') })).rejects.toThrow('no node has ever started')
  })

  it('removes what a killed one has left', async () => {
    await put('a.tar.partial-abc123/UNFINISHED/backup.unfinished')
    await backUp()
    expect(await readdir(folder)).toEqual(['b.tar', 'old'])
  })

  it.each(['at once', 'midway'])('fails with the error of a file that fails %s', async (when) => {
    const manifest = await backUp()
    async function* chunks(): AsyncGenerator<Uint8Array> {
      if (when === 'midway') yield Buffer.alloc(1)
      await Promise.reject(new Error('the disk is gone'))
    }
    const file = { name: 'a', content: { sizeBytes: 2, chunks: chunks() }, modifiedWallMs: 0 }
    const archive = encodeArchive(manifest, Readable.from([file]))
    await expect(writeFile(at('c.tar'), archive)).rejects.toThrow('the disk is gone')
  })

  it('leaves the earlier one as it was when it fails', async () => {
    await backUp()
    const before = await readFile(at('b.tar'))
    await mkdir(at('old/load.csv'))
    await expect(backUp()).rejects.toThrow('load.csv cannot be read')
    expect(await readFile(at('b.tar'))).toEqual(before)
    expect(await readdir(folder)).toEqual(['b.tar', 'old'])
  })
})

describe('a restore', () => {
  it('refuses a changed or cut-off file, and leaves nothing', async () => {
    await backUp()
    const whole = await readFile(at('b.tar'))
    const changed = ['old/users.json', 'users.json', 'createdWallMs', 'SHA256SUMS'].map((text) => {
      const copy = Buffer.from(whole)
      copy.write('X', whole.indexOf(text))
      return copy
    })
    const cut = [0, 100, 1024, 2048, -1024, -1].map((end) => whole.subarray(0, end))
    for (const content of [...changed, ...cut]) {
      await put('b.tar', content)
      await expect(restore()).rejects.toMatchObject({ code: 'ERR_BACKUP_FILE' })
      expect(existsSync(at('new'))).toBe(false)
    }
  })

  it('refuses a link', async () => {
    await backUp()
    execFileSync('tar', ['-xf', 'b.tar', 'reedbase-backup.json'], { cwd: folder })
    await symlink(folder, at('history'))
    execFileSync('tar', ['-cf', 'b.tar', 'reedbase-backup.json', 'history'], { cwd: folder })
    await expect(restore()).rejects.toThrow('"history" is not a plain file')
  })

  it('refuses a later format, and names that a data folder must not get', async () => {
    const manifest = await backUp()
    await writeArchive({ ...manifest, format: 3 }, [])
    await expect(restore()).rejects.toThrow('has format 3')
    for (const name of [
      '../x',
      '../../x',
      at('x'),
      'history/../../x',
      'a\\b',
      'lock.1',
      'a.tmp/b',
    ]) {
      await writeArchive(manifest, [name])
      await expect(restore()).rejects.toThrow('cannot be a file of a data folder')
    }
    await writeArchive(manifest, ['users.json'])
    await expect(restore()).rejects.toThrow('does not hold the identity')
    expect(await readdir(folder)).toEqual(['b.tar', 'old'])
  })

  it('refuses a folder in use, and replaces a node only when told to', async () => {
    await backUp()
    const used = await openDataFolder(at('new'))
    await expect(restore(true)).rejects.toMatchObject({ code: 'ERR_DATA_DIR_LOCKED' })
    await used.release()
    for (const name of ['peers.json', 'coordination/log', 'notes.txt']) await put(`new/${name}`)
    await expect(restore()).rejects.toThrow('has files of a node already')
    expect(await readdir(at('new'))).toEqual(['coordination', 'notes.txt', 'peers.json'])
    const { replacedDir } = await restore(true)
    expect(await readdir(replacedDir ?? '')).toEqual(['coordination', 'peers.json'])
    expect((await readdir(at('new'))).filter((name) => !name.startsWith('replaced-'))).toEqual([
      'fencing.json',
      'history',
      'identity.key',
      'notes.txt',
      'users.json',
    ])
  })

  it('keeps a node from starting after a crash, until it has run again', async () => {
    await backUp()
    for (const name of ['restore.unfinished', 'users.json']) await put(`new/${name}`)
    await expect(checkAtStart(at('new'), silentLog)).rejects.toThrow('did not finish')
    await restore()
    await checkAtStart(at('new'), silentLog)
    expect(await readFile(at('new/users.json'), 'utf8')).toBe('old/users.json')
  })

  it.each([
    ['abcd', ['group.json', 'log.restored']],
    [null, ['group.json']],
  ])('never gives the voter id %s or its log back to a voter', async (voterId, names) => {
    await writeGroup(at('old'), { id: 'a'.repeat(32), voters: ['p'], replaced: [], voterId })
    await put('old/coordination/log')
    await backUp()
    await restore()
    expect(await readGroup(at('new'))).toMatchObject({ voterId: null })
    expect(await readdir(at('new/coordination'))).toEqual(names)
  })
})

describe('a lost access file', () => {
  it('is an error, also if an older version wrote the file', async () => {
    await checkAtStart(at('old'), silentLog)
    await rm(at('old/users.json'))
    await expect(checkAtStart(at('old'), silentLog)).rejects.toThrow('users.json is missing')
    await expect(backUp()).rejects.toThrow('users.json is missing')
    await saveHttpTokens(at('old'), [])
    await rm(at('old/http-tokens.json'))
    await expect(loadHttpTokens(at('old'))).rejects.toThrow('http-tokens.json is missing')
    await rm(at('old/http-tokens.required'))
    expect(await loadHttpTokens(at('old'))).toEqual([])
  })
})

describe('the DuckDB files of a data folder', () => {
  const duck = (text: string): string => `01234567DUCK${text}`
  const read = (name: string): Promise<string> => readFile(at(name), 'utf8')
  const shop = 'databases/shop.duckdb'
  beforeEach(async () => {
    await put(`old/${shop}`, duck('saved'))
    for (const ending of ['.wal', '.wal.checkpoint', '.wal.owner'])
      await put(`old/${shop}${ending}`)
  })

  it('come back with their logs, also under long names, and tar reads them', async () => {
    const name = 'n'.repeat(63)
    const others = [`copies/${name}/primary/${name}.duckdb`, 'copies/a/unmerged/a.1.duckdb']
    for (const other of others) await put(`old/${other}`, duck(other.repeat(20_000)))
    await put('old/databases/sales/t.csv')
    expect(await backUp()).toMatchObject({
      format: 2,
      databases: [...others.toReversed(), shop],
      outsideFiles: [at('old/databases/sales')],
      unknownFiles: [],
      unmergedFiles: [],
    })
    execFileSync('sh', ['-c', UNPACK_AND_CHECK], { cwd: folder })
    await restore()
    for (const file of [...others, shop, `${shop}.wal`, `${shop}.wal.checkpoint`])
      expect(await read(`new/${file}`)).toBe(await read(`old/${file}`))
    expect(existsSync(at(`new/${shop}.wal.owner`))).toBe(false)
  })

  it('come back under names that need a pax header, and tar reads them', async () => {
    const names = ['n'.repeat(92), 'ü = '.repeat(45), `${'d'.repeat(200)}/a`].flatMap((name) => [
      `databases/${name}.duckdb`,
      `databases/${name}.duckdb.wal`,
    ])
    for (const name of names) await put(`old/${name}`, name.endsWith('.wal') ? name : duck(name))
    await backUp()
    execFileSync('sh', ['-c', UNPACK_AND_CHECK], { cwd: folder })
    await restore()
    for (const name of names) expect(await read(`new/${name}`)).toBe(await read(`old/${name}`))
  })

  it('are reported, also by a restore, if they may be stale or lie elsewhere', async () => {
    const history = { identity: '1', epoch: 2, run: 'ab', reserved: 1, ended: [], origin: null }
    await writeHistory(at('old/copies/shop'), { ...history, isAgreed: true })
    const own = { name: 'shop', path: at(`old/${shop}`) }
    const kindsOf = async (...knownDatabases: BackupOptions['knownDatabases']) =>
      (await backUp({ knownDatabases })).gaps?.map(({ kind }) => kind)
    expect(await kindsOf({ ...own, isInUse: true })).toEqual([])
    expect(await kindsOf({ ...own, isInUse: false })).toEqual(['unconfirmed'])
    expect(await kindsOf(own, { name: 'far', path: '/far.db' })).toEqual(['missing', 'unconfirmed'])
    await writeSavedRole(at('old/copies/shop'), { part: 'follower', grant: null, offer: null })
    expect(await kindsOf()).toEqual(['stale'])
    expect((await restore()).gaps).toMatchObject([{ database: 'shop', file: shop }])
  })

  it('are found outside of the folder databases, without options', async () => {
    for (const name of ['top.duckdb', 'own/deep/b.db']) await put(`old/${name}`, duck(name))
    await put('old/sqlite.db')
    expect(await backUp()).toMatchObject({
      databases: [shop, 'own/deep/b.db', 'top.duckdb'],
      unknownFiles: ['sqlite.db'],
    })
  })

  it('are left out when told so, in the format that 0.3.0 reads', async () => {
    expect(await backUp({ withDatabases: false })).toMatchObject({
      format: 1,
      databases: [],
      outsideFiles: [at(`old/${shop}`)],
    })
  })

  describe('include a primary elsewhere,', () => {
    const config = 'databases:\n  far: { path: ../srv/far.duckdb, role: primary }\n'
    const restored = 'new/databases/restored/far/far.duckdb'
    async function backUpFar() {
      await put('old/reedbase.yaml', config)
      const [configPath, path] = [at('old/reedbase.yaml'), at('srv/far.duckdb')]
      const knownDatabases = [{ name: 'far', path, isPrimary: true }]
      return await backUp({
        configPath,
        optionFiles: [configPath],
        databasePaths: [path],
        knownDatabases,
      })
    }

    it('which comes back into the data folder if it is gone', async () => {
      await put('srv/far.duckdb', duck('far'))
      await put('srv/far.duckdb.wal', 'log')
      expect((await backUpFar()).gaps).toEqual([])
      await rm(at('srv'), { recursive: true })
      await restore()
      expect([await read(restored), await read(`${restored}.wal`)]).toEqual([duck('far'), 'log'])
      expect(await read('new/reedbase.yaml')).toContain(at(restored))
      expect((await backUp({ dataDir: at('new') })).outsideFiles).toEqual([])
    })

    it('which stays in use if it is still there', async () => {
      await put('srv/far.duckdb', duck('far'))
      await backUpFar()
      expect((await restore()).databases).toEqual([shop])
      expect([existsSync(at(restored)), await read('new/reedbase.yaml')]).toEqual([false, config])
    })

    it('or the backup fails', async () => {
      await expect(backUpFar()).rejects.toThrow(/the primary of far cannot be saved/)
      expect(existsSync(at('b.tar'))).toBe(false)
    })
  })

  it('come back under the paths that the settings name', async () => {
    const config = `databases:\n  # mine\n  shop: ${at(`link/${shop}`)}\n  far: /srv/far.duckdb\n`
    await symlink(at('old'), at('link'))
    await put('old/reedbase.yaml', config)
    const start = { cwd: folder, withheld: [], logFile: null }
    const env = { REEDBASE_DATABASES: `a=old/${shop};b=b.duckdb` }
    const args = [`--config=${at('old/reedbase.yaml')}`, `--db=a=./old/${shop},role=primary`]
    await writeStartFile(at('old'), { ...start, args, env })
    const configPath = at('old/reedbase.yaml')
    await backUp({ configPath, optionFiles: [configPath], databasePaths: [at(`link/${shop}`)] })
    await restore()
    expect(await read('new/reedbase.yaml')).toBe(config.replace('/link/', '/new/'))
    expect(await readStartFile(at('new'))).toMatchObject({
      args: [`--config=${at('new/reedbase.yaml')}`, `--db=a=${at(`new/${shop}`)},role=primary`],
      env: { REEDBASE_DATABASES: `a=${at(`new/${shop}`)};b=b.duckdb` },
    })
  })

  it('replace others only when told to, and never get their logs', async () => {
    await backUp()
    for (const name of [shop, `${shop}.wal.recovery`, 'databases/other.duckdb'])
      await put(`new/${name}`)
    await expect(restore()).rejects.toThrow(shop)
    expect(await restore(false, false)).toMatchObject({ databases: [], replacedDir: null })
    expect(await read(`new/${shop}`)).toBe(`new/${shop}`)
    const { replacedDir } = await restore(true)
    expect(await readdir(join(replacedDir ?? '', 'databases'))).toEqual([
      'shop.duckdb',
      'shop.duckdb.wal.recovery',
    ])
    expect(await readdir(at('new/databases'))).toEqual([
      'other.duckdb',
      'shop.duckdb',
      'shop.duckdb.wal',
      'shop.duckdb.wal.checkpoint',
    ])
  })

  it('come back from among the history, and with a colon in their name', async () => {
    const names = ['history/h.duckdb', 'databases/shop-10:00.duckdb']
    for (const name of names) await put(`old/${name}`, duck(name))
    await backUp({ databasePaths: names.map((name) => at(`old/${name}`)) })
    await restore()
    for (const name of names) expect(await read(`new/${name}`)).toBe(duck(name))
  })

  it('are named if they are served from a place that a backup leaves out', async () => {
    await put(`old/replaced-1/${shop}`, duck('earlier'))
    const databasePaths = [at(`old/replaced-1/${shop}`)]
    expect((await backUp({ databasePaths })).outsideFiles).toEqual(databasePaths)
  })

  it.each(['etc', 'databases'])('stay beside a restored file of the options in %s', async (own) => {
    for (const name of ['old', 'new']) await put(`${name}/${own}/cert.pem`)
    await put(`new/${own}/later.duckdb`)
    await backUp({ optionFiles: [at(`old/${own}/cert.pem`)] })
    await restore(true)
    expect(await read(`new/${own}/cert.pem`)).toBe(`old/${own}/cert.pem`)
    expect(existsSync(at(`new/${own}/later.duckdb`))).toBe(true)
    expect(await readdir(at(`new/replaced-19700101T000000000Z/${own}`))).toEqual(['cert.pem'])
  })

  describe('of a follower that has become the primary since the backup', () => {
    const primary = 'copies/far/primary/far.duckdb'
    beforeEach(async () => {
      await backUp()
      await restore()
      await put(`new/${primary}`)
      const root = 'far.duckdb'
      await writeSavedRole(at('new/copies/far'), {
        part: 'primary',
        description: { kind: 'duckdb', root, tables: {}, strict: false, duckdb: '2.0.0' },
      })
      const history = { identity: '1', epoch: 2, run: 'ab', reserved: 1, ended: [], origin: null }
      await writeHistory(at('new/copies/far'), history)
    })

    it('move aside, since the next promotion would overwrite them', async () => {
      const { replacedDir, replacedPrimaries } = await restore(true)
      expect(replacedPrimaries).toEqual(['far'])
      expect(await readFile(join(replacedDir ?? '', primary), 'utf8')).toBe(`new/${primary}`)
    })

    it('stay the primary if the restore leaves the databases out', async () => {
      expect((await restore(true, false)).replacedPrimaries).toEqual([])
      expect(await readdir(at('new/copies/far'))).toEqual([
        'handover.json',
        'primary',
        'source.json',
      ])
    })
  })

  it('may be larger than 8 GiB', async () => {
    const manifest = await backUp()
    const sizeBytes = 2 ** 33 + 1
    const chunks = Readable.from([Buffer.alloc(2 ** 20), Buffer.alloc(2 ** 20)])
    const files = Readable.from([{ name: shop, content: { sizeBytes, chunks }, modifiedWallMs: 0 }])
    // The archive's start is enough for the header, and a sparse file gives it its length.
    const start: Uint8Array[] = []
    for await (const chunk of encodeArchive(manifest, files)) {
      if (chunk.length === 2 ** 20) break
      start.push(chunk)
    }
    await put('b.tar', Buffer.concat(start))
    await truncate(at('b.tar'), sizeBytes + 2 ** 20)
    const { stdout } = spawnSync('tar', ['-tvf', at('b.tar')], { encoding: 'utf8' })
    expect(stdout).toContain(String(sizeBytes))
    const refuse = ({ content }: { content: { sizeBytes: number } }): Promise<void> =>
      Promise.reject(new Error(`${content.sizeBytes} bytes`))
    await expect(readArchive(at('b.tar'), refuse)).rejects.toThrow(`${sizeBytes} bytes`)
  })
})

it('a backup leaves fetched files out, and a restore leaves them in place', async () => {
  const names = ['own/source.json', 'far/state.json', 'far/slots/1/a.csv', 'moved/primary/b.duckdb']
  for (const name of [...names, 'moved/source.json']) await put(`old/copies/${name}`)
  const view = await backUp()
  expect(view.files.filter((name) => name.startsWith('copies'))).toEqual([
    'copies/moved/source.json',
    'copies/own/source.json',
  ])
  expect(view).toMatchObject({
    unknownFiles: [],
    outsideFiles: [at('old/copies/moved/primary/b.duckdb')],
    fetchedCopies: [
      { database: 'far', isPrimary: false },
      { database: 'moved', isPrimary: true },
    ],
  })
  for (const name of ['moved/primary/b.duckdb', 'moved/source.json'])
    await put(`new/copies/${name}`)
  const { replacedDir } = await restore(true)
  expect(await readdir(join(replacedDir ?? '', 'copies/moved'))).toEqual(['source.json'])
  expect(await readdir(at('new/copies/moved'))).toEqual(['primary', 'source.json'])
  expect(await readFile(at('new/copies/own/source.json'), 'utf8')).toContain('old/copies/own')
})

it('docs/DATA-FOLDER.md lists the same files, in the same classes', async () => {
  const page = await readFile(new URL('../../../../docs/DATA-FOLDER.md', import.meta.url), 'utf8')
  const words = { state: 'yes', history: 'history', recreated: 'no', database: 'DuckDB' }
  const rows = [...page.matchAll(/^\| (`[^|]*)\| (\w+) +\|/gm)].flatMap(([, names, word]) =>
    [...(names ?? '').matchAll(/`([^`]+)`/g)].map(([, name]) => [name, word]),
  )
  expect(Object.fromEntries(rows)).toEqual(
    Object.fromEntries(Object.entries(FOLDER_CONTENTS).map(([name, kind]) => [name, words[kind]])),
  )
})
