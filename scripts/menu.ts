/** An npm script that offers several programs by name, such as `npm run bench -- hop`. */
import { fileURLToPath } from 'node:url'

/** Runs a program with the arguments after its name, and resolves to its exit code. */
export type Run = (args: string[]) => Promise<number>
export type Menu = Readonly<Record<string, readonly [about: string, run: Run]>>

/** Node needs these to run `src`, whose generated codecs have namespaces. */
export const FROM_SOURCES = ['--experimental-transform-types', '--no-warnings']

/** Returns the absolute path of a file in the checkout. */
export function inCheckout(path: string): string {
  return fileURLToPath(new URL(`../${path}`, import.meta.url))
}

/** The program replaces this process, so it gets the signals and gives the exit code. */
export function command(...line: readonly string[]): Run {
  return (args) => {
    if (process.execve === undefined) throw new Error('These scripts need Linux or macOS.')
    return process.execve('/usr/bin/env', ['env', ...line, ...args], process.env)
  }
}

/** @param line a path in the checkout, and perhaps first arguments */
export function script(line: string, nodeFlags: readonly string[] = []): Run {
  const [path = '', ...first] = line.split(' ')
  return command(process.execPath, ...nodeFlags, inCheckout(path), ...first)
}

/** Runs the program that the command line names, or else lists them all. */
export async function runMenu(npmScript: string, menu: Menu): Promise<number> {
  const [name = '--help', ...args] = process.argv.slice(2)
  const chosen = Object.hasOwn(menu, name) ? menu[name] : undefined
  if (chosen !== undefined) return await chosen[1](args)
  const width = Math.max(...Object.keys(menu).map(({ length }) => length))
  const lines = Object.entries(menu).map(([one, [about]]) => `  ${one.padEnd(width)}  ${about}\n`)
  const usage = `npm run ${npmScript} -- NAME [flags]\n\n${lines.join('')}`
  if (name === '--help' || name === '-h') {
    process.stdout.write(usage)
    return 0
  }
  process.stderr.write(`error: ${name} is none of these names\n\n${usage}`)
  return 2
}
