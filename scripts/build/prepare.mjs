// Builds the package when npm asks for it: after `npm ci`, for `npm pack`, and in the clone that
// npm makes of a git URL.
//
// In that clone, npm first runs `npm install` to get the build tools. Under `npm install -g`, this
// inner command inherits the global mode. It then installs no tools, and replaces the package's
// global folder with a link to the clone, which npm deletes afterwards. This script repairs both.
//
// package.json bundles one small dependency for the same reason: npm unpacks a package that has a
// bundle before its other dependencies, so the inner command cannot delete them halfway.
import { execFileSync } from 'node:child_process'
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const { env } = process
const here = realpathSync('.')
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global'
const isClone = basename(here).startsWith('git-clone') && basename(dirname(here)) === 'tmp'

if (isGlobal && isClone) prepareGlobalClone()
else run('run', 'build')

function prepareGlobalClone() {
  const lib = process.platform === 'win32' ? '' : 'lib'
  const target = join(env.npm_config_global_prefix, lib, 'node_modules', env.npm_package_name)
  if (existsSync(target) && lstatSync(target).isSymbolicLink() && realpathSync(target) === here) {
    unlinkSync(target)
    mkdirSync(target)
    // This is the inner command. The outer one runs this script again before it packs the clone.
    return
  }
  const local = ['--global=false', '--location=project', `--prefix=${here}`]
  run('ci', ...local, '--include=dev', '--include=optional', '--ignore-scripts', '--no-audit')
  run('run', 'build', ...local)
}

/** Runs the package manager that runs this script, and ends with its status if it fails. */
function run(...args) {
  const manager = env.npm_execpath ?? 'npm'
  const [command, ...first] = /\.[cm]?js$/.test(manager) ? [process.execPath, manager] : [manager]
  try {
    execFileSync(command, [...first, ...args], { stdio: 'inherit' })
  } catch (error) {
    console.error(error.message)
    process.exit(error.status ?? 1)
  }
}
