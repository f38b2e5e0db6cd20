/** What docs/guides/consistency.md promises a PostgreSQL client. Each has a test of its own. */

export const PROMISES = {
  latest: 'by default a read sees every commit that a failover would keep',
  strong: 'a strong read sees every commit',
  node: 'a read at the level node sees the commits through its node, and those of its own copy',
  age: 'a read sees every commit that is older than its max_staleness',
  block: 'a read in a block that may write sees every commit',
  own: 'a session sees its own writes',
  carried: 'a session sees the writes of a position that it was given',
  snapshot: 'all reads under REPEATABLE READ see the same commits',
  order: 'a read at the default level goes back only with a warning',
  loss: 'a session is told of a write that a failover has lost',
  rescue: 'a lone read neither fails nor waits at a sick replica',
  once: 'a statement that may write starts at most once at the primary',
  name: 'the node answers SHOW for its settings, however their names are quoted',
  error: 'a statement fails only where the guide says so',
  sound: 'each batch is answered, and the relay keeps the rules of the pool',
} as const
export type Promised = keyof typeof PROMISES
