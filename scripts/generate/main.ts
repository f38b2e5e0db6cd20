/** `npm run generate -- NAME`: writes committed files that derive from others. */
import { FROM_SOURCES, runMenu, script } from '../menu.ts'

process.exitCode = await runMenu('generate', {
  docs: [
    'the pages of commands, options, errors and metrics',
    script('scripts/generate/docs/generate.ts'),
  ],
  api: ['docs/api, from the docstrings', script('scripts/generate/docs/api.ts')],
  screenshots: ['the pictures of the dashboard', script('scripts/generate/docs/screenshots.ts')],
  codecs: ['the codecs of the .proto files', script('scripts/generate/codecs.mjs')],
  catalog: ["PostgreSQL's catalog, from a server", script('scripts/generate/postgres-catalog.ts')],
  messages: [
    'the messages of a release',
    script('scripts/generate/record-messages.ts', FROM_SOURCES),
  ],
})
