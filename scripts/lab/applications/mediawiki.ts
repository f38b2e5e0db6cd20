/** Debian's MediaWiki under PHP's own web server. It connects anew for each request. */
import { appendFile, mkdir, readdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import { type Application, type Instance, PASSWORD } from './application.ts'
import {
  type Command,
  installDebianPackages,
  loadPages,
  REQUEST_TIMEOUT_MS,
  run,
  serve,
} from './processes.ts'

const SETTINGS = `
$wgDBport = getenv('DATABASE_PORT');
$wgPingback = false;
$wgRateLimits = [];
$wgCacheDirectory = __DIR__ . '/cache';
`
const ANONYMOUS_TOKEN = '+\\'

type Fields = Readonly<Record<string, string>>

const PAGES: readonly Fields[] = [
  { titles: 'Main Page', prop: 'revisions', rvprop: 'content', rvslots: 'main' },
  { list: 'recentchanges' },
  { generator: 'allpages', prop: 'info' },
]

interface ApiAnswer {
  readonly error?: { readonly info: string }
  readonly edit: { readonly pageid: number }
  readonly query: { readonly pages: ReadonlyArray<{ readonly title?: string }> }
}

export class MediaWiki implements Application {
  readonly name = 'mediawiki'
  readonly connectsOften = true
  readonly readPattern = /^SELECT .* FROM "/s

  install(): Promise<void> {
    return installDebianPackages(['php-cli', 'php-pgsql', 'php-intl', 'php-mbstring', 'php-xml'])
  }

  async prepare({ port }: TestServer): Promise<void> {
    const { name } = this
    const cwd = resolve(name)
    await mkdir(cwd)
    // The packages are only unpacked, because installing them would start Apache.
    await run({ file: 'apt-get', args: ['download', 'mediawiki', 'mediawiki-classes'], cwd })
    for (const file of await readdir(cwd)) await run({ file: 'dpkg', args: ['-x', file, '.'], cwd })
    await run(
      this.#php(port, [
        ...['maintenance/install.php', '--confpath', cwd, '--scriptpath', ''],
        ...['--dbtype', 'postgres', '--dbserver', '127.0.0.1', '--dbport', String(port)],
        ...['--dbname', name, '--dbuser', name, '--dbpass', PASSWORD],
        ...['--pass', PASSWORD, 'Lab', 'Admin'],
      ]),
    )
    await appendFile(resolve(name, 'LocalSettings.php'), SETTINGS)
  }

  async start(databasePort: number): Promise<Instance> {
    const address = `127.0.0.1:${await freePort()}`
    const url = `http://${address}/api.php`
    await serve(this.name, url, this.#php(databasePort, ['-S', address]))
    return {
      create: async (title) => {
        const fields = { action: 'edit', title, text: title, token: ANONYMOUS_TOKEN }
        return (await callApi(url, fields)).edit.pageid
      },
      titleOf: async (id) => {
        const { query } = await callApi(url, { pageids: String(id) })
        // MediaWiki makes the first letter a capital.
        return query.pages[0]?.title?.toLowerCase() ?? null
      },
      browse: () => loadPages((index) => callApi(url, PAGES[index % PAGES.length] as Fields)),
    }
  }

  #php(databasePort: number, args: readonly string[]): Command {
    const cwd = resolve(this.name, 'usr/share/mediawiki')
    const env = {
      MW_INSTALL_PATH: cwd,
      MW_CONFIG_FILE: resolve(this.name, 'LocalSettings.php'),
      DATABASE_PORT: String(databasePort),
    }
    return { file: 'php', args, cwd, env }
  }
}

async function callApi(url: string, fields: Fields): Promise<ApiAnswer> {
  const body = new URLSearchParams({
    action: 'query',
    format: 'json',
    formatversion: '2',
    ...fields,
  })
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
  const response = await ('token' in fields
    ? fetch(url, { method: 'POST', body, signal })
    : fetch(`${url}?${body.toString()}`, { signal }))
  if (!response.ok) throw new Error(`api.php answered with status ${response.status}`)
  const answer = (await response.json()) as ApiAnswer
  if (answer.error !== undefined) throw new Error(answer.error.info)
  return answer
}
