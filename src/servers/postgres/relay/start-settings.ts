/** Settings of a client's startup packet, which hold for each server connection of its session. */

/** Startup parameters that are not settings. */
const OTHERS: ReadonlySet<string> = new Set(['user', 'database', 'options', 'replication'])
/** `-c name=value`, `-cname=value` or `--name=value`; a backslash keeps a space in the value. */
const OPTION = /(?:-c\s*|--)([\w.-]+)=((?:\\.|[^\\\s])*)/gs

export function startSettingsOf(
  parameters: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const settings = new Map<string, string>()
  for (const [, name, value] of (parameters.get('options') ?? '').matchAll(OPTION))
    settings.set((name as string).replaceAll('-', '_'), (value as string).replace(/\\(.)/gs, '$1'))
  // Named parameters override those in `options`, as in PostgreSQL.
  for (const [name, value] of parameters)
    if (!OTHERS.has(name) && !name.startsWith('_pq_.')) settings.set(name, value)
  // The server does not get the `reedbase.…` settings.
  for (const name of settings.keys()) if (name.startsWith('reedbase.')) settings.delete(name)
  return settings
}
