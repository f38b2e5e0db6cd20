/** Debian's Redmine under Puma, driven through its REST API. */
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join, relative, resolve } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import { type Application, type Instance, PASSWORD, urlOf } from './application.ts'
import { type Command, installDebianPackages, loadPages, request, run, serve } from './processes.ts'

const PACKAGE_FOLDER = '/usr/share/redmine'
/** These links lead to the settings and data of the machine's own Redmine. */
const NOT_COPIED = ['instances', 'Gemfile.lock', 'config/database.yml']
/** Rails takes the rest from DATABASE_URL. */
const DATABASE_YML = 'production:\n  adapter: postgresql\n  encoding: utf8\n'
const PAGES = ['issues/1.json?include=journals', 'issues.json?limit=5', 'projects/lab.json']

const FIRST_DATA = `
  Redmine::DefaultData::Loader.load('en')
  Setting.rest_api_enabled = '1'
  Setting.notified_events = []
  admin = User.find_by!(login: 'admin')
  admin.update!(must_change_passwd: false)
  project = Project.create!(name: 'Lab', identifier: 'lab')
  Issue.create!(project: project, tracker: Tracker.first, author: admin, subject: 'First')
  puts admin.api_key`

interface IssuePage {
  readonly issue: { readonly id: number; readonly subject: string }
}

export class Redmine implements Application {
  readonly name = 'redmine'
  readonly readPattern = /^SELECT .* FROM "/s
  #apiKey = ''

  install(): Promise<void> {
    return installDebianPackages(['dbconfig-no-thanks', 'redmine-pgsql', 'redmine', 'puma'])
  }

  async prepare({ port }: TestServer): Promise<void> {
    await cp(PACKAGE_FOLDER, this.name, {
      recursive: true,
      dereference: true,
      filter: (path) => !NOT_COPIED.includes(relative(PACKAGE_FOLDER, path)),
    })
    for (const folder of ['config', 'instances/default/config']) {
      await mkdir(join(this.name, folder), { recursive: true })
      await writeFile(join(this.name, folder, 'database.yml'), DATABASE_YML)
    }
    await writeFile(join(this.name, 'Gemfile.local'), "gem 'pg'\ngem 'puma'\n")
    await run(this.#bundle(port, ['install', '--local']))
    await run(this.#bundle(port, ['exec', 'rake', 'db:migrate']))
    const script = ['exec', 'ruby', '-r./config/environment', '-e', FIRST_DATA]
    this.#apiKey = (await run(this.#bundle(port, script))).trim().split('\n').at(-1) ?? ''
  }

  async start(databasePort: number): Promise<Instance> {
    const address = `127.0.0.1:${await freePort()}`
    const puma = this.#bundle(databasePort, ['exec', 'puma', '-b', `tcp://${address}`])
    await serve(this.name, `http://${address}/robots.txt`, puma)
    const find = async (path: string, body?: object): Promise<string | null> => {
      const headers = { 'x-redmine-api-key': this.#apiKey }
      const { status, text } = await request(`http://${address}/${path}`, headers, body)
      if (status === 404) return null
      if (status >= 300) throw new Error(`/${path} answered with status ${status}`)
      return text
    }
    const load = async (path: string, body?: object): Promise<string> => {
      const text = await find(path, body)
      if (text === null) throw new Error(`/${path} was not found`)
      return text
    }
    return {
      create: async (subject) => {
        const text = await load('issues.json', { issue: { project_id: 'lab', subject } })
        return (JSON.parse(text) as IssuePage).issue.id
      },
      titleOf: async (id) => {
        const text = await find(`issues/${id}.json`)
        return text === null ? null : (JSON.parse(text) as IssuePage).issue.subject
      },
      browse: () => loadPages((index) => load(PAGES[index % PAGES.length] as string)),
    }
  }

  #bundle(databasePort: number, args: readonly string[]): Command {
    const env = {
      RAILS_ENV: 'production',
      RAILS_LOG_TO_STDOUT: '1',
      SECRET_KEY_BASE: PASSWORD,
      DATABASE_URL: urlOf(this.name, databasePort),
    }
    return { file: 'bundle', args, cwd: resolve(this.name), env }
  }
}
