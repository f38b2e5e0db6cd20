/** The certificates and the password file of the week. Each file is replaced atomically. */
import { execFile } from 'node:child_process'
import { chown, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { unprivileged } from '../../../../test/support/processes/postgres.ts'

const execute = promisify(execFile)
const REQUEST = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365'

export interface Certificates {
  readonly authority: string
  /** The servers' certificate, followed by its key. */
  readonly server: string
}

export class Secrets {
  readonly authoritiesPath: string
  readonly serverPath: string
  readonly passwordPath: string
  /** The authorities that clients trust. */
  authorities: string[] = []
  readonly #folder: string

  constructor(folder: string) {
    this.#folder = folder
    this.authoritiesPath = join(folder, 'authorities.pem')
    this.serverPath = join(folder, 'server.pem')
    this.passwordPath = join(folder, 'passwords')
  }

  /** Creates an authority, and a certificate that it has signed. */
  async issue(name: string): Promise<Certificates> {
    const cwd = this.#folder
    const request = async (flags: string): Promise<unknown> =>
      await execute('openssl', `${REQUEST} ${flags}`.split(' '), { cwd })
    const read = (file: string): Promise<string> => readFile(join(cwd, file), 'utf8')
    await request(`-subj /CN=${name} -keyout ca.key -out ca.crt`)
    await request(
      '-subj /CN=server -keyout new.key -out new.crt -CA ca.crt -CAkey ca.key ' +
        '-addext subjectAltName=IP:127.0.0.1,DNS:localhost -addext basicConstraints=CA:FALSE',
    )
    return {
      authority: await read('ca.crt'),
      server: (await read('new.crt')) + (await read('new.key')),
    }
  }

  async trust(authorities: string[]): Promise<void> {
    await replace(this.authoritiesPath, authorities.join(''))
    this.authorities = authorities
  }

  async install({ server }: Certificates): Promise<void> {
    await replace(this.serverPath, server, await unprivileged())
  }

  async storePassword(password: string): Promise<void> {
    await replace(this.passwordPath, `*:*:*:mesh:${password}\n`)
  }
}

async function replace(
  path: string,
  text: string,
  owner: Awaited<ReturnType<typeof unprivileged>> = null,
): Promise<void> {
  const draft = `${path}.new`
  await writeFile(draft, text, { mode: 0o600 })
  if (owner !== null) await chown(draft, owner.uid, owner.gid)
  await rename(draft, path)
}
