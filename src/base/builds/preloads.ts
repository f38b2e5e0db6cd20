/**
 * Holds a function for each loaded module that imports others on demand, by its path in `dist`. The
 * function imports them all. scripts/build/bundle.mjs adds the line with which a module registers.
 */
export const preloads: Map<string, () => Promise<unknown>> = new Map()
