/** Parser threads for the databases of PostgreSQL servers. Each thread takes about 15 MB. */
import { StatementParser } from './statement-parser.ts'

/** Up to this many databases have a thread each. Further ones share. */
const THREADS_MAX = 4

export type SharedParser = Pick<StatementParser, 'parse' | 'kinds' | 'close'>

const threads = new Set<{ readonly parser: StatementParser; readonly users: Set<SharedParser> }>()

/** Returns a parser whose thread ends when its last user has closed it. */
export function shareParser(): SharedParser {
  const thread =
    threads.size < THREADS_MAX
      ? { parser: new StatementParser(), users: new Set<SharedParser>() }
      : [...threads].reduce((best, each) => (each.users.size < best.users.size ? each : best))
  const { parser, users } = thread
  const shared: SharedParser = {
    parse: (sql) => parser.parse(sql),
    kinds: (sql) => parser.kinds(sql),
    close: () => {
      users.delete(shared)
      if (users.size === 0 && threads.delete(thread)) parser.close()
    },
  }
  users.add(shared)
  threads.add(thread)
  return shared
}
