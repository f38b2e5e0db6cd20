/** Unpacks the stored data of a release, and makes it fit this machine and this day. */
import { execFile } from 'node:child_process'
import { createSocket, type Socket as DatagramSocket } from 'node:dgram'
import { mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { expect } from 'vitest'
import { connect, type Client, type QueryResult } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { freePort } from '../support/processes/free-port.ts'
import { runRdb } from '../support/processes/nodes.ts'
import { recordedPath } from './recordings.ts'

const dayMs = 86_400_000

/** Stands where a remembered member was, and counts who dials it. */
export class EmptyPlace {
  readonly port: number
  dials = 0
  readonly #server: Server
  readonly #datagrams: DatagramSocket

  private constructor(port: number) {
    this.port = port
    this.#server = createServer((socket) => {
      this.dials++
      socket.destroy()
    })
    this.#datagrams = createSocket('udp4')
  }

  static async open(port?: number): Promise<EmptyPlace> {
    const place = new EmptyPlace(port ?? (await freePort()))
    await new Promise<void>((resolve, reject) => {
      place.#server.once('error', reject).listen(place.port, '127.0.0.1', resolve)
    })
    await new Promise<void>((resolve, reject) => {
      place.#datagrams.once('error', reject).bind(place.port, '127.0.0.1', resolve)
    })
    return place
  }

  async close(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#datagrams.close(resolve)
    })
    await new Promise((resolve) => this.#server.close(resolve))
  }
}

/**
 * Yesterday takes the place of the recorded day, or retention would remove the history some day.
 */
async function moveToYesterday(folder: string, recordedOn: string): Promise<string> {
  const shiftMs = (Math.floor((Date.now() - Date.parse(recordedOn)) / dayMs) - 1) * dayMs
  const yesterday = new Date(Date.parse(recordedOn) + shiftMs).toISOString().slice(0, 10)
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (!entry.isFile() || !/\.(csv|json)$/.test(entry.name)) continue
    // Its times must stay those in the log of the coordination group.
    if (entry.name === 'mesh-settings.json') continue
    // Kept states have their times under a checksum.
    if (entry.parentPath.endsWith('kept')) continue
    const text = await readFile(path, 'utf8')
    const moved = text
      .replaceAll(recordedOn, yesterday)
      .replace(
        /(WallMs": )(\d+)/g,
        (_all, key: string, ms: string) => `${key}${Number(ms) + shiftMs}`,
      )
    if (moved !== text) await writeFile(path, moved)
    if (entry.name.includes(recordedOn))
      await rename(path, join(entry.parentPath, entry.name.replace(recordedOn, yesterday)))
  }
  return yesterday
}

/** The recorded ports may belong to others today. */
export async function replaceInFile(
  path: string,
  replacements: Readonly<Record<string, string>>,
): Promise<void> {
  let text = await readFile(path, 'utf8')
  for (const [before, after] of Object.entries(replacements)) {
    expect(text, path).toContain(before)
    text = text.replaceAll(before, after)
  }
  await writeFile(path, text)
}

export async function unpack(version: string, name: string, folder: string): Promise<void> {
  await promisify(execFile)('tar', ['-xzf', recordedPath(name, version), '-C', folder])
}

/** An unpacked data folder, and the node that a test starts on it. */
export class UnpackedFolder {
  readonly dataDir: string
  /** The day of the history in the folder. */
  readonly yesterday: string
  #client: Client | null = null

  private constructor(dataDir: string, yesterday: string) {
    this.dataDir = dataDir
    this.yesterday = yesterday
  }

  static async unpack(version: string, recordedOn: string): Promise<UnpackedFolder> {
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-released-folder-'))
    await unpack(version, 'data-folder.tgz', folder)
    const dataDir = join(folder, 'data-folder')
    return new UnpackedFolder(dataDir, await moveToYesterday(dataDir, recordedOn))
  }

  /** Restores the backup of a release into an empty data folder. */
  static async restore(version: string, recordedOn: string): Promise<UnpackedFolder> {
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-released-folder-'))
    const dataDir = join(folder, 'data-folder')
    const backup = join(folder, 'backup.tar')
    await writeFile(backup, gunzipSync(await readFile(recordedPath('backup.tar.gz', version))))
    const { code, stderr } = await runRdb(['restore', backup, '--data-dir', dataDir])
    expect(code, stderr).toBe(0)
    return new UnpackedFolder(dataDir, await moveToYesterday(dataDir, recordedOn))
  }

  /** Runs a command that must succeed, and returns its output. */
  async rdb(command: string, ...args: string[]): Promise<string> {
    const { dataDir } = this
    const { code, stdout, stderr } = await runRdb([command, '--data-dir', dataDir, ...args], {
      cwd: dataDir,
    })
    expect({ code, stderr }, command).toEqual({ code: 0, stderr: '' })
    return stdout
  }

  async json(command: string, ...args: string[]): Promise<unknown> {
    return JSON.parse(await this.rdb(command, ...args, '--json'))
  }

  async query(database: string, sql: string): Promise<QueryResult> {
    this.#client ??= await connect({ dataDir: this.dataDir })
    return await this.#client.query(sql, { database })
  }

  async rows(database: string, sql: string): Promise<unknown[]> {
    return await collect((await this.query(database, sql)).rows())
  }

  async close(): Promise<void> {
    try {
      await this.#client?.close()
      await this.rdb('db:measure:stop')
    } finally {
      await rm(dirname(this.dataDir), { recursive: true, force: true })
    }
  }
}
