/** Three nodes on loopback: a DuckDB primary that fails over, and its two followers. */
import { join } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { createFile, createHost } from '../copies/site.ts'
import { createMeshKey } from '../programs.ts'
import { DATABASE, HOSTS, SYNCHRONOUS, VotingHosts } from '../takeover/voting-hosts.ts'

/** A node keeps its ports when it restarts. */
export interface Ports {
  readonly mesh: number
  readonly postgres: number
  readonly http: number
}

export class LoopbackSite extends VotingHosts {
  readonly #ports: Ports[] = []

  constructor(folder: string) {
    super(folder, SYNCHRONOUS)
  }

  async start(schema: string, checkout: string | undefined): Promise<void> {
    createMeshKey(this.folder)
    while (this.#ports.length < HOSTS.length)
      this.#ports.push({
        mesh: await freePort(),
        postgres: await freePort(),
        http: await freePort(),
      })
    const file = join(this.diskOf(0), `${DATABASE}.duckdb`)
    for (const host of HOSTS) {
      const { mesh, postgres, http } = this.portsOf(host)
      const seeds = this.#ports.filter((ports) => ports.mesh !== mesh)
      const flags = [
        ...['--listen', `127.0.0.1:${mesh}`, '--http-listen', `127.0.0.1:${http}`],
        ...['--postgres-listen', `127.0.0.1:${postgres}`],
        ...seeds.flatMap((seed) => ['--seed', `127.0.0.1:${seed.mesh}`]),
        ...(host === 0
          ? ['--db', `${DATABASE}=${file},role=primary,${SYNCHRONOUS}`]
          : ['--follow', DATABASE]),
      ]
      this.nodes.push(
        createHost(this.folder, host, { flags, ...(checkout === undefined ? {} : { checkout }) }),
      )
    }
    await createFile(file, schema)
    await this.foundGroup()
  }

  portsOf(host: number): Ports {
    return this.#ports[host] as Ports
  }
}
