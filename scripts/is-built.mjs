// Exits with 0 if the last build is newer than all its sources, as right after `npm ci`.
import { globSync, statSync } from 'node:fs'

const changedMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -Infinity

// The pattern also matches folders, whose time changes when a source file is deleted.
const sources = globSync(['src/**', 'scripts/*.mjs', 'tsconfig*.json', 'package*.json'])
// The bundler writes this file last.
const builtMs = changedMs('dist/bundle/LICENSES.txt')
process.exit(sources.every((path) => changedMs(path) < builtMs) ? 0 : 1)
