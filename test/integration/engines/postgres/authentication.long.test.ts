/**
 * How a node proves itself to its server, and the server to it: SCRAM with a password file, TLS
 * with a certificate that is checked, the Unix socket.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { certificate, certificateKey } from '../../mesh/libp2p/certificate.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { until } from '../../../support/processes/nodes.ts'

const PASSWORD = 'hop:per\\s'

describe.skipIf(postgresBin === null)(
  'a PostgreSQL server that asks for a password and speaks TLS',
  () => {
    let server: TestServer
    let folder: string
    let passFile: string
    let rootFile: string
    const opened: PostgresEngine[] = []
    const open = async (url: string): Promise<PostgresEngine> => {
      const engine = await openPostgres({
        database: 'numbers',
        url,
        pollIntervalMs: 50,
        log: silentLog,
      })
      opened.push(engine)
      return engine
    }
    const session = async (engine: PostgresEngine): Promise<unknown[] | undefined> =>
      (
        await collect(
          await run(
            engine,
            'SELECT s.ssl, s.version FROM pg_stat_ssl s WHERE s.pid = pg_backend_pid()',
          ),
        )
      ).rows[0]

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'mesh-pass-'))
      passFile = join(folder, 'pgpass')
      rootFile = join(folder, 'root.crt')
      await writeFile(passFile, `*:*:*:mesh:${PASSWORD.replaceAll(/[:\\]/g, '\\$&')}\n`, {
        mode: 0o600,
      })
      await writeFile(rootFile, certificate)
      server = await TestServer.create()
      await server.secure(PASSWORD, { certificate, key: certificateKey })
      // From the reload on nobody comes in without a password.
      await until(
        'the server to ask for a password',
        async () =>
          await server.sql('SELECT 1').then(
            () => false,
            () => true,
          ),
      )
    })
    afterAll(async () => {
      await Promise.all(opened.map((engine) => engine.close()))
      await server.remove()
      await rm(folder, { recursive: true, force: true })
    })

    it('is queried over TLS with a verified certificate', async () => {
      const engine = await open(
        server.url('postgres', `?passfile=${passFile}&sslmode=verify-full&sslrootcert=${rootFile}`),
      )
      await until('it to be ready', () => engine.isReady())
      expect(await session(engine)).toEqual([true, 'TLSv1.3'])
    })

    it('is refused when its certificate has no trusted issuer', async () => {
      const engine = await open(server.url('postgres', `?passfile=${passFile}&sslmode=verify-full`))
      await expect(run(engine, 'SELECT 1')).rejects.toMatchObject({
        code: 'ERR_NOT_SERVING',
        message: expect.stringContaining('certificate') as string,
      })
      expect(engine.isReady()).toBe(false)
    })

    it('refuses a connection without TLS or with a wrong password', async () => {
      const plain = await open(server.url('postgres', `?passfile=${passFile}&sslmode=disable`))
      await expect(run(plain, 'SELECT 1')).rejects.toMatchObject({
        code: 'ERR_NOT_SERVING',
        message: expect.stringContaining('no encryption') as string,
      })
      const wrongFile = join(folder, 'wrong')
      await writeFile(wrongFile, '*:*:*:mesh:guess\n', { mode: 0o600 })
      const wrong = await open(
        server.url(
          'postgres',
          `?passfile=${wrongFile}&sslmode=verify-full&sslrootcert=${rootFile}`,
        ),
      )
      await expect(run(wrong, 'SELECT 1')).rejects.toMatchObject({
        code: 'ERR_NOT_SERVING',
        message: expect.stringContaining('password') as string,
      })
    })

    it('speaks TLS unless told otherwise, and checks the issuer as sslmode says', async () => {
      for (const parameters of [
        '',
        '&sslmode=require',
        `&sslmode=verify-ca&sslrootcert=${rootFile}`,
        '&sslmode=require&channel_binding=require',
      ]) {
        const engine = await open(server.url('postgres', `?passfile=${passFile}${parameters}`))
        expect([parameters, await session(engine)]).toEqual([parameters, [true, 'TLSv1.3']])
      }
      const distrustful = await open(
        server.url('postgres', `?passfile=${passFile}&sslmode=verify-ca`),
      )
      expect(distrustful.isReady()).toBe(false)
    })

    it('checks the name of the server with verify-full alone', async () => {
      const url = (mode: string): string =>
        server
          .url('postgres', `?passfile=${passFile}&sslmode=${mode}&sslrootcert=${rootFile}`)
          .replace('127.0.0.1', 'localhost')
      expect((await open(url('verify-ca'))).isReady()).toBe(true)
      expect((await open(url('verify-full'))).refusal?.()).toMatchObject({
        message: expect.stringContaining('localhost') as string,
      })
      // The name on the certificate is another one than that of the address.
      expect(
        (await open(url('verify-full').replace('?', '?hostaddr=127.0.0.1&'))).refusal?.(),
      ).not.toBeNull()
    })

    it('says what is wrong with its password file', async () => {
      const open4All = join(folder, 'open')
      await writeFile(open4All, '*:*:*:*:x\n', { mode: 0o644 })
      expect(
        (await open(server.url('postgres', `?passfile=${open4All}`))).refusal?.(),
      ).toMatchObject({
        message: expect.stringMatching(/cannot be used: .* may be read by others/) as string,
        nextStep: expect.stringContaining('0600') as string,
      })
      expect(
        (
          await open(server.url('postgres', `?passfile=${passFile}`).replace('mesh@', 'other@'))
        ).refusal?.()?.message,
      ).toContain('no line of')
    })

    it('takes its password and address from a service file', async () => {
      const path = join(folder, 'services.conf')
      await writeFile(
        path,
        `[shop]\nhost=127.0.0.1\nport=${server.port}\ndbname=postgres\nuser=mesh\npassword=${PASSWORD}\n`,
      )
      vi.stubEnv('PGSERVICEFILE', path)
      try {
        expect((await session(await open('postgres://?service=shop')))?.[0]).toBe(true)
      } finally {
        vi.unstubAllEnvs()
      }
    })

    it('is queried through its Unix socket', async () => {
      const engine = await open(
        `postgres://mesh@/postgres?host=${server.folder}&port=${server.port}&passfile=${passFile}`,
      )
      await until('it to be ready', () => engine.isReady())
      expect((await session(engine))?.[0]).toBe(false)
    })
  },
)
