import { loadNodeConfiguration } from '../../src/node/config/options.ts'

/** Loads the options that a node would start with, without their sources. */
export function loadNodeOptions(sources: Parameters<typeof loadNodeConfiguration>[0]) {
  return loadNodeConfiguration(sources).options
}
