/** docs/OPTIONS.md: the options of a node, those that most operators set first. */
import { TABLE_SETTINGS_HELP } from '../../../src/engines/files/table-options.ts'
import { BASIC_OPTIONS, OPTION_TABLE, type Option } from '../../../src/node/config/table.ts'
import { code, notice, table } from './markdown.ts'

export function optionsPage(): string {
  const advanced = OPTION_TABLE.filter((option) => !BASIC_OPTIONS.includes(option))
  return `${notice}
# Options of a node

A node needs no options to start. Set what your setup calls for; the first table has what most operators set, and
[Advanced](#advanced) the rest. \`rdb start --help\` and \`rdb start --help-all\` show the same two lists.

\`\`\`yaml
# reedbase.yaml, for: rdb start --config reedbase.yaml
name: remote1
listen: 0.0.0.0:7400
seeds:
  - 10.0.0.1:7400
databases:
  users_prod: ./data/users_prod
  orders: { path: /srv/orders.duckdb, role: primary, threads: 2, memory: 1GB }
cpuThreshold: 80
\`\`\`

${optionTable(BASIC_OPTIONS)}

## How options are given

\`rdb start\` takes each option from the first of these that has it:

1. the flag, such as \`--ping-interval 10s\`
2. the environment variable: \`REEDBASE_\` and the key, such as \`REEDBASE_PING_INTERVAL\` for \`pingInterval\` or \`REEDBASE_HTTP_LISTEN\` for \`http.listen\`
3. the key in the configuration file; a dot stands for a nested mapping, as in \`http: { listen: off }\`
4. the [settings of the whole mesh](guides/administrator.md#settings-for-all-nodes)
5. the default

The configuration file is the one that \`--config\` or \`REEDBASE_CONFIG\` names, or else \`reedbase.yaml\` in the data folder, if it exists.
\`rdb db:register\`, \`rdb db:unregister\` and \`rdb db:routing:config\` change it together with the running node.

- **Units**: write durations as \`500ms\`, \`30s\`, \`2m\` or \`1h\`, sizes as \`512MB\` or \`1GB\` (decimal) or \`512MiB\` (binary), and percentages as plain
  numbers.
- **Lists**: repeat the flag, write a YAML list, or separate the items of a variable with \`;\`. In YAML, \`databases\` and \`alerts.rules\` are mappings. A list
  replaces the whole list of a lower source, except for databases that \`rdb db:register\` has saved.
- **Paths** start from the working directory; in a configuration file, from the folder of that file.
- A node does not start with an unknown option, variable or key, or with a value out of range.
- \`REEDBASE_DEBUG=1\` adds stack traces to error messages.

## Advanced

The defaults of these options suit most meshes. Change one for a reason that its description names.

${[...new Set(advanced.map(({ group }) => group))]
  .map(
    (group) =>
      `### ${group}\n\n${optionTable(advanced.filter((option) => option.group === group))}`,
  )
  .join('\n\n')}

### Tables of data files

The tables of a folder or a data file take these settings under the name of the database and of the table, in the configuration file or in
\`createNode\`. Each wins over what the files suggest.

\`\`\`yaml
databases:
  shop:
    path: ./shop
    tables:
      orders: { decimal: ",", dateFormat: "%d/%m/%Y", types: { zip: VARCHAR } }
\`\`\`

${TABLE_SETTINGS_HELP.map(({ key, allowed, help }) => `- ${code(key)} takes ${allowed}. ${help}`).join('\n')}

\`serveStale\` belongs to the database. Queries then get the last whole state of a table, up to that age, while its changed files take longer than
a second to read; without it they wait.

A [doubt](guides/data-files.md#doubts-and-settings) names the setting that decides it.

### Tuning of routing

The options under \`routing\` steer the choice among copies. Few meshes need them, so they have their own page: [ROUTING-OPTIONS.md](ROUTING-OPTIONS.md).

## Rules between options

A default gives way to the values that you set, so only two of your own can conflict.

- \`pingTimeout\` must be below \`pingInterval\`, if you set both.
- \`overloadLeaveMargin\` must be below \`cpuThreshold\` and \`memoryThreshold\`, for the node and for each database.
- \`membership.ackTimeout\` must be below \`membership.probeInterval\`, and \`membership.ackTimeoutFloor\` must not exceed \`membership.ackTimeout\`.
- Two databases cannot share a name.
- Without a cluster key, \`listen\` must be a loopback address, unless \`insecure\` is set.
`
}

function optionTable(options: readonly Option[]): string {
  return table(
    ['Key', 'Flag', 'Takes', 'Default', 'What it does, and when to set it'],
    options.map(({ key, flag, form, default: standard, help }) => [
      code(key),
      code(flag),
      form.allowed,
      standard === null ? '–' : code(String(standard)),
      help,
    ]),
  )
}
