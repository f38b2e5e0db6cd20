/** PostGraphile with `pgSettings`: each request sets a role and a claim for row-level security. */
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import { type Application, type Instance, urlOf } from './application.ts'
import { loadPages, request, run, serve } from './processes.ts'

const VERSION = '5.1.5'
const CACHE = process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache')
const FOLDER = resolve(CACHE, 'reedbase-lab', `postgraphile-${VERSION}`)
const PROGRAM = join(FOLDER, 'node_modules/.bin/postgraphile')
const CONFIG_FILE = 'graphile.config.mjs'
const USERS = 3
const PAGE_ROWS = 10

const SCHEMA = `
  CREATE ROLE visitor ROLE postgraphile;
  SET ROLE postgraphile;
  CREATE FUNCTION current_user_id() RETURNS int STABLE LANGUAGE sql
    AS $$ SELECT nullif(current_setting('jwt.claims.user_id', true), '')::int $$;
  CREATE TABLE notes (
    id serial PRIMARY KEY,
    author int NOT NULL DEFAULT current_user_id(),
    title text NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now());
  INSERT INTO notes (author, title) SELECT n % ${USERS}, 'Note ' || n FROM generate_series(1, 300) n;
  ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own_notes ON notes USING (author = current_user_id());
  GRANT SELECT, INSERT ON notes TO visitor;
  GRANT USAGE ON notes_id_seq TO visitor`

const CONFIG = `export default {
  grafast: {
    context: ({ node }) => ({
      pgSettings: { role: 'visitor', 'jwt.claims.user_id': node.req.headers['x-user'] },
    }),
  },
}
`

/** A response has only the field that its query names. */
interface Data {
  readonly createNote: { readonly note: { readonly rowId: number } }
  readonly noteByRowId: { readonly title: string } | null
  readonly allNotes: { readonly nodes: ReadonlyArray<{ readonly author: number }> }
}

export class PostGraphile implements Application {
  readonly name = 'postgraphile'
  readonly readPattern = /^select\s.*\sfrom "public"\."notes"/s

  async install(): Promise<void> {
    if (existsSync(PROGRAM)) return
    process.stderr.write(`installing PostGraphile into ${FOLDER}\n`)
    const flags = ['--prefix', FOLDER, '--ignore-scripts', '--no-audit', '--save-exact']
    await run({ file: 'npm', args: ['install', ...flags, `postgraphile@${VERSION}`] })
  }

  async prepare(primary: TestServer): Promise<void> {
    await primary.sql(SCHEMA, this.name)
    await writeFile(CONFIG_FILE, CONFIG)
  }

  async start(databasePort: number): Promise<Instance> {
    const port = await freePort()
    const url = `http://127.0.0.1:${port}/graphql`
    await serve(this.name, url, {
      file: process.execPath,
      args: [
        ...[PROGRAM, '-P', 'postgraphile/presets/amber', '-C', resolve(CONFIG_FILE)],
        ...['-n', '127.0.0.1', '-p', String(port), '-c', urlOf(this.name, databasePort)],
      ],
      env: { GRAPHILE_ENV: 'production' },
    })
    const ask = async (user: number, query: string, variables = {}): Promise<Data> => {
      const { status, text } = await request(url, { 'x-user': String(user) }, { query, variables })
      if (status !== 200) throw new Error(`status ${status}: ${text}`)
      const { data, errors } = JSON.parse(text) as { data: Data; errors?: [{ message: string }] }
      if (errors !== undefined) throw new Error(errors[0].message)
      return data
    }
    return {
      create: async (title) => {
        const query = `mutation ($title: String!) {
          createNote(input: { note: { title: $title } }) { note { rowId } } }`
        return (await ask(0, query, { title })).createNote.note.rowId
      },
      titleOf: async (id) => {
        const query = 'query ($id: Int!) { noteByRowId(rowId: $id) { title } }'
        return (await ask(0, query, { id })).noteByRowId?.title ?? null
      },
      browse: () =>
        loadPages(async (index) => {
          const user = index % USERS
          const query = `{ allNotes(last: ${PAGE_ROWS}) { nodes { author title createdAt } } }`
          const authors = (await ask(user, query)).allNotes.nodes.map(({ author }) => author)
          if (authors.filter((author) => author === user).length !== PAGE_ROWS)
            throw new Error(`user ${user} got notes of the users [${authors.join()}]`)
        }),
    }
  }
}
