/** Options of the node's process: its folder, priority, shutdown, upgrade and log. */
import { HOUR_MS } from '../base/options/core/ranges.ts'
import { choice, inRange, onOff, path, text } from '../base/options/forms.ts'
import type { OptionSpecs } from '../base/options/specs.ts'

export const DATA_DIR_OPTION_SPECS = {
  dataDir: {
    form: path,
    default: '.reedbase',
    help: "Folder for the node's key, keyring and local socket. Set it to run several nodes on one host, each with its own folder.",
  },
} as const satisfies OptionSpecs

export const PRIORITY_OPTION_SPECS = {
  normalPriority: {
    form: onOff,
    default: false,
    help: 'Do not change the CPU priority of the node or its engines. On Linux, rdb start raises the priority of the node, or else lowers that of its engines, to forward reads promptly from an overloaded host. Set it if another program on the host must come first.',
  },
} as const satisfies OptionSpecs

export const SHUTDOWN_OPTION_SPECS = {
  drain: {
    field: 'drainMs',
    form: inRange({ unit: 'ms', min: 0, max: HOUR_MS }),
    default: '10s',
    help: 'How long a stopping node lets queries finish before it cancels them. Raise it if your queries run longer.',
  },
} as const satisfies OptionSpecs

export const RESTART_OPTION_SPECS = {
  upgradeCommand: {
    form: text('command', /^[^\0]{1,4000}$/, 'a shell command of up to 4,000 characters'),
    default: null,
    help: 'Shell command that installs the new version of this software, for rdb restart --upgrade. It runs as the user of the node, in the data folder. Set it on every node that you upgrade from another one.',
  },
} as const satisfies OptionSpecs

export const LOG_OPTION_SPECS = {
  logLevel: {
    form: choice(['debug', 'info', 'warn', 'error']),
    default: 'info',
    help: 'Lowest severity that is logged. Set debug to find a problem.',
  },
  logFormat: {
    form: choice(['auto', 'pretty', 'json']),
    default: 'auto',
    help: 'Format of the log on stdout. auto: pretty on a terminal, JSON lines otherwise.',
  },
} as const satisfies OptionSpecs

export const PROCESS_OPTION_SPECS = {
  ...DATA_DIR_OPTION_SPECS,
  ...PRIORITY_OPTION_SPECS,
  ...SHUTDOWN_OPTION_SPECS,
  ...RESTART_OPTION_SPECS,
  ...LOG_OPTION_SPECS,
}
