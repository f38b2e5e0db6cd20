/** The pages that derive from tables in the code. test/docs compares the files with them. */
import { ERRORS, type ErrorEntry } from '../../../src/base/errors.ts'
import { commandsPage } from './commands-page.ts'
import { code, notice, table } from './markdown.ts'
import { metricsPage } from './metrics-page.ts'
import { optionsPage } from './options-page.ts'
import { routingOptionsPage } from './routing-options-page.ts'

export const pages: Readonly<Record<string, () => string | Promise<string>>> = {
  'docs/COMMANDS.md': commandsPage,
  'docs/OPTIONS.md': optionsPage,
  'docs/ROUTING-OPTIONS.md': routingOptionsPage,
  'docs/ERRORS.md': errorsPage,
  'docs/METRICS.md': metricsPage,
}

function errorsPage(): string {
  const entries: ReadonlyArray<readonly [string, ErrorEntry]> = Object.entries(ERRORS)
  return `${notice}
# Errors

Every operational error is a \`MeshError\` with one of these codes. In programs, compare \`error.code\`, never the text. \`error.nextStep\` says what to
do, and \`error.details\` holds facts such as a path or a position in the SQL.

- **State changed**: whether data or a node may have changed.
- **Retry**: \`safe\` if the same request may succeed later and does no harm twice, \`unsafe\` if it may take effect twice, \`no\` if it would fail again.
- **Exit**: the exit code of \`rdb\`. 0: success, 1: the SQL was refused or the output could not be written, 2: wrong usage or configuration, 3: no node
  was reachable or able to answer, 4: timeout, 70: a bug in this program, 130: interrupted.

${table(
  ['Code', 'What happened', 'State changed', 'Retry', 'Exit', 'Next step'],
  entries.map(([name, { when, stateChanged, retry, exitCode, nextStep }]) => [
    code(name),
    when,
    stateChanged,
    retry,
    String(exitCode),
    nextStep,
  ]),
)}
`
}
