/** Every command of `rdb`, in the order and groups of its help. */
import type { Command } from 'commander'
import type { CliContext } from '../context.ts'

export interface CommandEntry {
  readonly name: string
  readonly summary: string
  /** `rdb --help` shows the command. That list must fit on one screen. */
  readonly isEveryday?: true
  /** The command stops or deletes something, so only a near miss of its name suggests it. */
  readonly isDestructive?: true
  /** Returns the function that adds arguments, options, help and the action. */
  readonly load: () => Promise<(command: Command, context: CliContext) => void>
}

export const commandGroups: Readonly<Record<string, readonly CommandEntry[]>> = {
  'Nodes:': [
    {
      name: 'start',
      summary: 'start a node that serves databases',
      isEveryday: true,
      load: async () => (await import('./node/start.ts')).configureStart,
    },
    {
      name: 'stop',
      summary: 'stop the local node gracefully, and wait for its end',
      isEveryday: true,
      isDestructive: true,
      load: async () => (await import('./node/leave.ts')).configureStop,
    },
    {
      name: 'restart',
      summary: 'restart the local node, or all nodes one after the other',
      isEveryday: true,
      isDestructive: true,
      load: async () => (await import('./node/restart.ts')).configureRestart,
    },
    {
      name: 'status',
      summary: 'show the state of the local node',
      isEveryday: true,
      load: async () => (await import('./node/status.ts')).configureStatus,
    },
    {
      name: 'logs',
      summary: 'print the log of the local node, also after it has ended',
      isEveryday: true,
      load: async () => (await import('./node/logs.ts')).configureLogs,
    },
    {
      name: 'doctor',
      summary: 'find problems and show how to fix them',
      isEveryday: true,
      load: async () => (await import('./doctor/doctor.ts')).configureDoctor,
    },
    {
      name: 'monitor',
      summary: 'follow the events and the log of the local node',
      load: async () => (await import('./node/monitor.ts')).configureMonitor,
    },
    {
      name: 'forecast',
      summary: 'show the load that the local node expects, and its recent error',
      load: async () => (await import('./node/forecast.ts')).configureForecast,
    },
    {
      name: 'drill',
      summary: 'simulate load on the local node',
      isEveryday: true,
      load: async () => (await import('./node/drill.ts')).configureDrill,
    },
    {
      name: 'reload',
      summary: 'apply a changed configuration file, certificate or token',
      load: async () => (await import('./node/reload.ts')).configureReload,
    },
    {
      name: 'leave',
      summary: 'another name for stop',
      isDestructive: true,
      load: async () => (await import('./node/leave.ts')).configureLeave,
    },
    {
      name: 'db:measure:start',
      summary: 'start a node in the background and show what it measures',
      load: async () => (await import('./node/measure-start.ts')).configureMeasureStart,
    },
    {
      name: 'db:measure:status',
      summary: 'show whether a node is running and what it measures',
      load: async () => (await import('./node/measurement.ts')).configureMeasureStatus,
    },
    {
      name: 'db:measure:stop',
      summary: 'another name for stop',
      isDestructive: true,
      load: async () => (await import('./node/leave.ts')).configureMeasureStop,
    },
    {
      name: 'db:measure:restart',
      summary: 'restart the local node with the options of its last start',
      isDestructive: true,
      load: async () => (await import('./node/measurement.ts')).configureMeasureRestart,
    },
  ],
  'Queries:': [
    {
      name: 'db:query',
      summary: 'run a query on the nearest healthy copy',
      isEveryday: true,
      load: async () => (await import('./queries/query.ts')).configureQuery,
    },
    {
      name: 'shell',
      summary: 'run SQL interactively or from a file',
      isEveryday: true,
      load: async () => (await import('./queries/shell.ts')).configureShell,
    },
    {
      name: 'db:tables',
      summary: 'show the tables of a database, their columns and files',
      load: async () => (await import('./databases/tables.ts')).configureTables,
    },
    {
      name: 'db:explain-route',
      summary: 'show where a query would run and why, without running it',
      load: async () => (await import('./queries/explain-route.ts')).configureExplainRoute,
    },
    {
      name: 'db:routing:config',
      summary: 'show or change the thresholds and strategy of a database',
      load: async () => (await import('./databases/routing-config.ts')).configureRouting,
    },
    {
      name: 'cost',
      summary: 'show bytes and money by database and pair of datacenters',
      load: async () => (await import('./cost/cost.ts')).configureCost,
    },
  ],
  'Databases:': [
    {
      name: 'db:databases',
      summary: 'list the databases, and the nodes that serve them',
      isEveryday: true,
      load: async () => (await import('./databases/nodes.ts')).configureDatabases,
    },
    {
      name: 'db:nodes',
      summary: 'show the nodes of a database, with load, latency and lag',
      isEveryday: true,
      load: async () => (await import('./databases/nodes.ts')).configureNodes,
    },
    {
      name: 'db:latency',
      summary: 'show current and past round trips to the nodes of a database',
      load: async () => (await import('./databases/latency.ts')).configureLatency,
    },
    {
      name: 'db:create',
      summary: 'create an empty DuckDB database on the local node',
      isEveryday: true,
      load: async () => (await import('./databases/registry.ts')).configureCreate,
    },
    {
      name: 'db:import',
      summary: 'load data files into a table of a DuckDB database',
      load: async () => (await import('./databases/import.ts')).configureImport,
    },
    {
      name: 'db:convert',
      summary: 'convert an older DuckDB file, so that it enforces foreign keys',
      load: async () => (await import('./databases/convert.ts')).configureConvert,
    },
    {
      name: 'db:register',
      summary: 'start serving a database on the local node',
      load: async () => (await import('./databases/registry.ts')).configureRegister,
    },
    {
      name: 'db:unregister',
      summary: 'stop serving a database on the local node',
      isDestructive: true,
      load: async () => (await import('./databases/registry.ts')).configureUnregister,
    },
  ],
  'Copies and failover:': [
    {
      name: 'db:follow',
      summary: 'fetch a database from another node, and keep it equal',
      isEveryday: true,
      load: async () => (await import('./databases/follow.ts')).configureFollow,
    },
    {
      name: 'db:unfollow',
      summary: 'stop following a database, and delete its fetched files',
      isDestructive: true,
      load: async () => (await import('./databases/follow.ts')).configureUnfollow,
    },
    {
      name: 'db:verify',
      summary: 'compare all copies of a database by their hashes',
      load: async () => (await import('./databases/verify.ts')).configureVerify,
    },
    {
      name: 'db:promote',
      summary: 'move the writes of a database to a follower or a PostgreSQL server',
      load: async () => (await import('./databases/promote.ts')).configurePromote,
    },
    {
      name: 'db:failover',
      summary: 'show or change the failover policy of a DuckDB database',
      load: async () => (await import('./databases/failover.ts')).configureFailover,
    },
  ],
  'Backups:': [
    {
      name: 'backup',
      summary: 'save everything that the local node cannot recreate',
      isEveryday: true,
      load: async () => (await import('./backup/backup.ts')).configureBackup,
    },
    {
      name: 'restore',
      summary: 'fill a data folder from a backup',
      isDestructive: true,
      load: async () => (await import('./backup/restore.ts')).configureRestore,
    },
    {
      name: 'db:export',
      summary: 'write a consistent copy of a running database',
      load: async () => (await import('./databases/backups.ts')).configureExport,
    },
    {
      name: 'db:states',
      summary: 'list the earlier states that this node keeps',
      load: async () => (await import('./databases/backups.ts')).configureStates,
    },
    {
      name: 'db:recover',
      summary: 'bring an earlier state back as a new database',
      load: async () => (await import('./databases/backups.ts')).configureRecover,
    },
    {
      name: 'archive:list',
      summary: 'list the histories of an archive, and their moments',
      load: async () => (await import('./backup/archive.ts')).configureArchiveList,
    },
    {
      name: 'archive:restore',
      summary: 'write a state of an archive as a DuckDB file',
      load: async () => (await import('./backup/archive.ts')).configureArchiveRestore,
    },
    {
      name: 'archive:verify',
      summary: 'check an archive, and show the times that it covers',
      load: async () => (await import('./backup/archive.ts')).configureArchiveVerify,
    },
  ],
  'PostgreSQL:': [
    {
      name: 'db:pause',
      summary: 'hold the clients of a PostgreSQL database for maintenance',
      isDestructive: true,
      load: async () => (await import('./databases/steering.ts')).configurePause,
    },
    {
      name: 'db:resume',
      summary: 'let the clients of a paused database go on',
      load: async () => (await import('./databases/steering.ts')).configureResume,
    },
    {
      name: 'clients:end',
      summary: 'disconnect a PostgreSQL client',
      isDestructive: true,
      load: async () => (await import('./databases/steering.ts')).configureEndClient,
    },
    {
      name: 'transactions',
      summary: 'list the transactions across databases that are in doubt',
      load: async () => (await import('./queries/transactions.ts')).configureTransactions,
    },
    {
      name: 'transactions:resolve',
      summary: 'finish a transaction whose decision is lost',
      isDestructive: true,
      load: async () => (await import('./queries/transactions.ts')).configureResolve,
    },
  ],
  'Mesh:': [
    {
      name: 'top',
      summary: 'watch nodes, load, latency and query rates live',
      isEveryday: true,
      load: async () => (await import('./top/top.ts')).configureTop,
    },
    {
      name: 'invite',
      summary: 'print the command that starts another node in this mesh',
      isEveryday: true,
      load: async () => (await import('./mesh/invite.ts')).configureInvite,
    },
    {
      name: 'join',
      summary: 'join the local node to the mesh of another one',
      load: async () => (await import('./mesh/invite.ts')).configureJoin,
    },
    {
      name: 'members',
      summary: 'list or watch the members of the mesh',
      isEveryday: true,
      load: async () => (await import('./mesh/members.ts')).configureMembers,
    },
    {
      name: 'members:force-leave',
      summary: 'remove a failed or stopped member',
      isDestructive: true,
      load: async () => (await import('./mesh/members.ts')).configureForceLeave,
    },
    {
      name: 'rtt',
      summary: 'show round-trip times between members',
      load: async () => (await import('./mesh/rtt.ts')).configureRtt,
    },
    {
      name: 'reachability',
      summary: 'show which members the local node reaches, and how',
      load: async () => (await import('./mesh/reachability.ts')).configureReachability,
    },
  ],
  'Coordination:': [
    {
      name: 'coordination:init',
      summary: 'create the coordination group, which elects a leader',
      isEveryday: true,
      load: async () => (await import('./coordination/coordination.ts')).configureCoordinationInit,
    },
    {
      name: 'coordination:status',
      summary: 'show the voters of the coordination group',
      load: async () =>
        (await import('./coordination/coordination.ts')).configureCoordinationStatus,
    },
    {
      name: 'coordination:recover',
      summary: 'continue with one voter after most were lost for good',
      isDestructive: true,
      load: async () =>
        (await import('./coordination/coordination.ts')).configureCoordinationRecover,
    },
    {
      name: 'coordination:raise-tokens',
      summary: 'continue fencing tokens above all earlier ones',
      load: async () =>
        (await import('./coordination/coordination.ts')).configureCoordinationRaiseTokens,
    },
    {
      name: 'lease:run',
      summary: 'run a command on one node at a time',
      load: async () => (await import('./coordination/lease.ts')).configureLeaseRun,
    },
    {
      name: 'lease:list',
      summary: 'show which node holds which lease',
      load: async () => (await import('./coordination/lease.ts')).configureLeaseList,
    },
    {
      name: 'leader',
      summary: 'show which node leads the coordination group',
      load: async () => (await import('./coordination/coordination.ts')).configureLeader,
    },
  ],
  'Messages:': [
    {
      name: 'message:send',
      summary: 'send a message to the program at a member',
      load: async () => (await import('./messages/messages.ts')).configureSend,
    },
    {
      name: 'message:request',
      summary: 'send a request to the program at a member, and print the reply',
      load: async () => (await import('./messages/messages.ts')).configureRequest,
    },
    {
      name: 'message:broadcast',
      summary: 'send a message to the programs at all members',
      load: async () => (await import('./messages/messages.ts')).configureBroadcast,
    },
    {
      name: 'message:listen',
      summary: 'print or handle messages that reach the local node',
      load: async () => (await import('./messages/messages.ts')).configureListen,
    },
  ],
  'Settings of the whole mesh:': [
    {
      name: 'settings:list',
      summary: 'list the settings of the whole mesh, and the nodes that deviate',
      load: async () => (await import('./settings/settings.ts')).configureSettingsList,
    },
    {
      name: 'settings:set',
      summary: 'set an option for all nodes',
      load: async () => (await import('./settings/settings.ts')).configureSettingsSet,
    },
    {
      name: 'settings:unset',
      summary: 'remove a setting from all nodes',
      isDestructive: true,
      load: async () => (await import('./settings/settings.ts')).configureSettingsUnset,
    },
    {
      name: 'settings:history',
      summary: 'show the latest changes of settings, with time and author',
      load: async () => (await import('./settings/settings.ts')).configureSettingsHistory,
    },
    {
      name: 'settings:forget',
      summary: 'drop settings that the local node keeps from an earlier mesh',
      isDestructive: true,
      load: async () => (await import('./settings/settings.ts')).configureSettingsForget,
    },
  ],
  'Access:': [
    {
      name: 'keys:generate',
      summary: 'create a cluster key, which lets nodes join the mesh',
      load: async () => (await import('./access/keys.ts')).configureGenerate,
    },
    {
      name: 'keys:list',
      summary: 'list the fingerprints of the cluster keys',
      load: async () => (await import('./access/keys.ts')).configureList,
    },
    {
      name: 'keys:install',
      summary: 'send the cluster keys of the local node to every member',
      load: async () => (await import('./access/keys.ts')).configureInstall,
    },
    {
      name: 'keys:use',
      summary: 'make every member use a cluster key',
      load: async () => (await import('./access/keys.ts')).configureUse,
    },
    {
      name: 'keys:remove',
      summary: 'remove a cluster key from every member',
      isDestructive: true,
      load: async () => (await import('./access/keys.ts')).configureRemove,
    },
    {
      name: 'peers:list',
      summary: 'list the rules that allow and deny peers',
      load: async () => (await import('./access/peers.ts')).configureList,
    },
    {
      name: 'peers:allow',
      summary: 'admit only listed peers',
      load: async () => (await import('./access/peers.ts')).configureAllow,
    },
    {
      name: 'peers:deny',
      summary: 'block a peer immediately',
      isDestructive: true,
      load: async () => (await import('./access/peers.ts')).configureDeny,
    },
    {
      name: 'users:add',
      summary: 'create a user for PostgreSQL clients, with its rights',
      load: async () => (await import('./access/users.ts')).configureUsersAdd,
    },
    {
      name: 'users:list',
      summary: 'list the users of PostgreSQL clients',
      load: async () => (await import('./access/users.ts')).configureUsersList,
    },
    {
      name: 'users:password',
      summary: 'change the password of a user',
      load: async () => (await import('./access/users.ts')).configureUsersPassword,
    },
    {
      name: 'users:remove',
      summary: 'remove a user from every node',
      isDestructive: true,
      load: async () => (await import('./access/users.ts')).configureUsersRemove,
    },
    {
      name: 'tokens:add',
      summary: 'create a token for an HTTP client, with its rights',
      load: async () => (await import('./access/tokens.ts')).configureTokensAdd,
    },
    {
      name: 'tokens:list',
      summary: 'list the tokens of HTTP clients',
      load: async () => (await import('./access/tokens.ts')).configureTokensList,
    },
    {
      name: 'tokens:remove',
      summary: 'refuse the token of an HTTP client from now on',
      isDestructive: true,
      load: async () => (await import('./access/tokens.ts')).configureTokensRemove,
    },
  ],
  'Other:': [
    {
      name: 'completion',
      summary: 'print the script that completes commands in a shell',
      load: async () => (await import('./completion/completion.ts')).configureCompletion,
    },
    {
      name: 'version',
      summary: 'show the version',
      load: async () => (await import('./node/version.ts')).configureVersion,
    },
  ],
}

/** Runs at each Tab in a shell, so it is not in the help. */
export const completeCommand: CommandEntry = {
  name: 'complete',
  summary: 'answer the completion script of a shell',
  load: async () => (await import('./completion/completion.ts')).configureComplete,
}
