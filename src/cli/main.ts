import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'

/** Commands that may still load code after an installation has replaced this one. */
const lastingCommands: ReadonlySet<string | undefined> = new Set([
  'start',
  'restart',
  'shell',
  'top',
])

/** Runs the command of `process.argv` and ends the process with its exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  const args = argv.slice(2)
  const copy = await copyFor(args)
  if (copy === null) return await runHere(args)
  const entry = pathToFileURL(`${copy}/dist/bundle/main.js`).href
  const { installedAt } = await import('../base/builds/kept-build.ts')
  await ((await import(entry)) as { readonly runHere: typeof runHere }).runHere(args, installedAt())
}

/**
 * Runs a command with the code next to this file.
 * @param origin the installation, if this file is in a copy of it
 */
export async function runHere(
  args: readonly string[],
  origin: string | null = null,
): Promise<void> {
  if (origin !== null) (await import('../base/builds/kept-build.ts')).runsFromCopyOf(origin)
  const [{ exitProcess }, { processContext }, { run }] = await Promise.all([
    import('../base/process/abandoned-work.ts'),
    import('./context.ts'),
    import('./program.ts'),
  ])
  const exitCode = await run(args, processContext(args))
  // All output is written by now. Exit even if a library still holds a timer or a socket.
  exitProcess(exitCode)
}

/** Returns the copy of this build that the command should run from, if any. */
async function copyFor(args: string[]): Promise<string | null> {
  if (!lastingCommands.has(args.find((arg) => !arg.startsWith('-')))) return null
  const { values } = parseArgs({ args, options: { 'data-dir': { type: 'string' } }, strict: false })
  if (values['help'] === true || values['help-all'] === true) return null
  const { keepBuild } = await import('../base/builds/kept-build.ts')
  const flag = values['data-dir']
  const { REEDBASE_DATA_DIR, STATE_DIRECTORY } = process.env
  return keepBuild(
    typeof flag === 'string' ? flag : (REEDBASE_DATA_DIR ?? STATE_DIRECTORY?.split(':')[0]),
  )
}
