/** Codes of operational errors, with what they mean and what to do. */

export interface ErrorEntry {
  /** The event that causes the error. */
  readonly when: string
  /** `unknown` if data or a node may have changed. */
  readonly stateChanged: 'no' | 'unknown'
  /** Whether the same request may be sent again. `safe`: a repetition has no second effect. */
  readonly retry: 'no' | 'safe' | 'unsafe'
  /** Exit code of `rdb`. */
  readonly exitCode: 1 | 2 | 3 | 4 | 70 | 130
  /** Advice for the user, unless the error has its own `nextStep`. */
  readonly nextStep: string
}

type Texts = (when: string, nextStep: string) => ErrorEntry

function entry(
  stateChanged: ErrorEntry['stateChanged'],
  retry: ErrorEntry['retry'],
  exitCode: ErrorEntry['exitCode'],
): Texts {
  return (when, nextStep) => ({ when, stateChanged, retry, exitCode, nextStep })
}

/** Wrong usage or configuration: fails again until the user corrects it. */
const misuse = entry('no', 'no', 2)
/** Nothing happened, and the same request may succeed later. */
const transient = entry('no', 'safe', 3)
/** Something may have happened, but the same request can safely be repeated. */
const unsettled = entry('unknown', 'safe', 3)
/** The statement itself is invalid. */
const refused = entry('no', 'no', 1)

export const ERRORS = {
  ERR_OPTION_UNKNOWN: misuse(
    'A flag, configuration key or environment variable is not an option.',
    'Check the spelling against docs/OPTIONS.md or --help.',
  ),
  ERR_OPTION_INVALID: misuse(
    'An option has a wrong value, or two options contradict each other.',
    'Correct the value; docs/OPTIONS.md gives each range and unit.',
  ),
  ERR_CONFIG_FILE: misuse(
    'The configuration file is missing, unreadable or not valid YAML.',
    'Check the path and the syntax of the file.',
  ),
  ERR_NODE_VERSION: misuse(
    'The program was started with a Node.js version before 22.12.',
    'Start it with Node.js 22.12 or newer.',
  ),
  ERR_DATA_DIR_LOCKED: misuse(
    'Another running process uses the data folder.',
    'Stop that process, or give this node its own folder with --data-dir.',
  ),
  ERR_IDENTITY_IN_USE: misuse(
    'A different process runs with the identity of this node, as after a machine was cloned.',
    'Delete identity.key from the data folder of the clone, and give the clone its own --name.',
  ),
  ERR_DATA_DIR_UNUSABLE: misuse(
    'The data folder cannot be created, read or written.',
    'Check its owner, its permissions and the free disk space.',
  ),
  ERR_BACKUP_FILE: misuse(
    'A backup cannot be written or read, is damaged, or has the format of a later version.',
    'Copy the file again, or restore another backup.',
  ),
  ERR_KEY_FILE_DAMAGED: misuse(
    'The key file of this node is not a valid Ed25519 key.',
    'Restore the file from a backup, or move it away to start with a new identity.',
  ),
  ERR_KEYRING_DAMAGED: misuse(
    'The keyring file is malformed, readable by other users, or holds a key that is not 32 bytes long.',
    'Copy the keyring from a healthy node and set its mode to 0600.',
  ),
  ERR_INSECURE_LISTEN: misuse(
    'The node would listen beyond loopback without a cluster key.',
    'Create a key with rdb keys:generate for the first node, join a further one with rdb invite, or pass --insecure on a trusted network.',
  ),
  ERR_PORT_BUSY: misuse(
    'Another process uses the listening port, over TCP or UDP.',
    'Stop that process, or choose another port with --listen; port 0 picks a free one.',
  ),
  ERR_ADDRESS_UNAVAILABLE: misuse(
    'The listening address does not belong to this host.',
    'Use an address of this host, or 0.0.0.0 for all of them.',
  ),
  ERR_DATABASE_PATH: misuse(
    'The path of a database is missing or unreadable, holds nothing that the engine can open, or did not respond in time.',
    'Check the path: it must be a .duckdb file, a folder of data files, or one CSV, JSON, Excel or Parquet file.',
  ),
  ERR_DATABASE_UNKNOWN: entry(
    'no',
    'safe',
    2,
  )(
    'No node serves the database, or the local node does not serve the one to unregister.',
    'Check the name; rdb db:databases lists the databases and their nodes.',
  ),
  ERR_DATABASE_IN_USE: misuse(
    'The database to register is already served here, or the one to unregister has open transactions.',
    'Run rdb db:databases to see which node serves what.',
  ),
  ERR_START_FAILED: unsettled(
    'A node started in the background ended, or did not respond in time.',
    'Read the end of its log, node.log in the data folder.',
  ),
  ERR_NO_NODE: unsettled(
    'No node responds at the address or data folder, or the node ended before the first rows of a query. details.started tells whether the query had started, if that is known.',
    'Start a node with rdb start, restart the last one with rdb restart, or point --data-dir at a running one.',
  ),
  ERR_SEVERAL_NODES: misuse(
    'Several nodes run for this user, and the command or program names none of them.',
    'Choose one by its name, as in rdb status --node NAME, or by its folder with --data-dir.',
  ),
  ERR_CLUSTER_KEY: entry(
    'no',
    'no',
    3,
  )(
    'The other node does not have the same cluster key.',
    'Run rdb invite on a node of the mesh, and start this one with the --join that it prints.',
  ),
  ERR_INVITATION: misuse(
    'The invitation is incomplete, expired, used up or revoked, or the node that issued it has restarted.',
    'Run rdb invite on a running node for a new one.',
  ),
  ERR_KEY_UNKNOWN: misuse(
    'The fingerprint matches no key of the keyring, or more than one.',
    'Run rdb keys:list for the fingerprints. If you added a key to the file, run rdb keys:install first.',
  ),
  ERR_KEY_IN_USE: misuse(
    'A node still uses the cluster key to remove.',
    'Switch all nodes to another key with rdb keys:use, then remove this one.',
  ),
  ERR_KEYS_INCOMPLETE: unsettled(
    'Some running nodes did not confirm a step of the key rotation.',
    'Repeat the command; rdb keys:list --mesh shows which node has which keys.',
  ),
  ERR_MEMBER_UNKNOWN: misuse(
    'The name matches no member, or more than one.',
    'Run rdb members for the names, or rdb members --wide for full PeerIds.',
  ),
  ERR_MEMBER_ALIVE: misuse(
    'The member to remove still responds.',
    'Run rdb stop on its host, or keep it out with rdb peers:deny.',
  ),
  ERR_CANNOT_RESTART: misuse(
    'A node cannot be restarted by a command or by other members, or a rolling restart is running already.',
    'Follow the reason in the message; rdb restart --status shows a rolling restart.',
  ),
  ERR_NO_QUIET_HOUR: transient(
    '--when quiet started nothing: the history is too short or shows no reliably quiet hour, or the hour was missed.',
    'Run the command without --when quiet, at a time of your choice.',
  ),
  ERR_UPGRADE_FAILED: unsettled(
    'The upgrade command of a node failed. The node was not restarted.',
    'Run the command by hand as the user of the node, or correct upgradeCommand in its configuration file.',
  ),
  ERR_RESTART_STOPPED: unsettled(
    'A node could not restart or did not come back, so the others were left as they are.',
    'Read the log of that node, start it if it is down, and restart the others with rdb restart --nodes.',
  ),
  ERR_LEAVE_TIMEOUT: entry(
    'unknown',
    'safe',
    4,
  )(
    'The node did not stop within the timeout.',
    'Run rdb stop again with a longer --timeout, or end its process.',
  ),
  ERR_NO_HEALTHY_PEER: transient(
    'The query cannot run on this node, and every other node that serves the database failed, refused or is overloaded.',
    'Try again later; rdb db:nodes shows why each node was skipped.',
  ),
  ERR_NO_PRIMARY: transient(
    'No reachable node serves the database as its primary, which writes need.',
    'Start the node of the primary: with role=primary for a .duckdb file, or beside a PostgreSQL server that accepts writes.',
  ),
  ERR_READ_ONLY: refused(
    'A write was sent to a read-only database, such as a folder of files, or in a read-only transaction.',
    'Serve a .duckdb file with role=primary, or PostgreSQL, where you need writes.',
  ),
  ERR_SQL: refused(
    'The engine refused the SQL: its syntax, names, types or values, or something that the sandbox forbids.',
    'Correct the statement; the message comes from the engine.',
  ),
  ERR_TABLE_FILE: refused(
    'A data file of the table is missing, cannot be read as a table, or leaves a doubt that can change the answer.',
    'Run rdb db:tables DATABASE TABLE for the file, the line, and the setting that helps.',
  ),
  ERR_ENGINE_CRASHED: refused(
    'The query ended the process of its engine, also when it ran there alone.',
    'Ask for less at once, or write the statement differently. The node refuses it for a while.',
  ),
  ERR_QUERY_TIMEOUT: entry(
    'unknown',
    'unsafe',
    4,
  )(
    'The result was not complete before the timeout. An INSERT or other write was rolled back; a SELECT of a function that writes may not be.',
    'Allow more time with --timeout, or timeoutMs in a program, or ask for less data.',
  ),
  ERR_QUERY_CANCELLED: entry(
    'unknown',
    'unsafe',
    130,
  )(
    'The caller cancelled the query. An INSERT or other write was rolled back; a SELECT of a function that writes may not be.',
    'Send the query again if you still need it.',
  ),
  ERR_QUERY_BROKEN: transient(
    'The connection to the node broke after the first rows of a read.',
    'Discard the rows received and send the query again.',
  ),
  ERR_QUERY_AMBIGUOUS: entry(
    'unknown',
    'unsafe',
    3,
  )(
    'A write may have taken effect: its connection broke, it was not confirmed in time, or its rows were cut off.',
    'Check whether the write took effect before you send it again.',
  ),
  ERR_TRANSACTION_LOST: transient(
    'The transaction ended before its commit: the connection to its node broke, or it was idle or open for too long. It was rolled back.',
    'Run the whole transaction again.',
  ),
  ERR_TRANSACTION_ABORTED: refused(
    'An earlier statement of the transaction failed, so nothing in it was saved.',
    'Correct the failed statement and run the whole transaction again.',
  ),
  ERR_TRANSACTION_BUSY: entry(
    'no',
    'safe',
    1,
  )(
    'A statement or commit was sent while the previous result was still being read.',
    'Read each result to its end, or leave its loop, before the next statement.',
  ),
  ERR_TRANSACTION_CONFLICT: transient(
    'Another write changed the same data at the same time, and the engine rolled this one back.',
    'Run the whole transaction again.',
  ),
  ERR_TRANSACTION_UNSUPPORTED: refused(
    'The engine of this database has no multi-statement transactions.',
    'Send the statements one by one; each is a transaction.',
  ),
  ERR_QUERY_TOO_LARGE: refused(
    'The SQL text with its parameters, the header of the result or one of its batches exceeds the size limit.',
    'Shorten the statement, or ask for smaller values.',
  ),
  ERR_OVERLOADED: transient(
    'The node has reached its limit of queries or transactions.',
    'Try again shortly, or add a node.',
  ),
  ERR_NOT_SERVING: transient(
    'The node does not serve the database, or is still opening it.',
    'Run rdb db:nodes for the nodes that serve it.',
  ),
  ERR_NOT_PRIMARY: transient(
    'A write reached a node that serves the database as a replica.',
    'Send writes through the mesh, which forwards them to the primary.',
  ),
  ERR_TOO_STALE: transient(
    'No reachable copy is known to be as fresh as the query asks.',
    'Allow more staleness than the lag that rdb db:nodes shows. If it shows none, make the primary reachable or drop the hint.',
  ),
  ERR_FOLLOW: transient(
    'A copy cannot be made equal to its source; the message says why.',
    'See rdb db:nodes for the state of each copy.',
  ),
  ERR_ARCHIVE: transient(
    'An archive cannot be reached, is damaged, or lacks what was asked for; the message says which.',
    'Check it with rdb archive:verify.',
  ),
  ERR_HANDOVER: transient(
    'The writes of a database cannot be moved to another copy; the message says why.',
    'See rdb db:nodes for the primary and its followers.',
  ),
  ERR_WRITE_LOST: transient(
    'A failover lost the last write of the session: the new primary never received it.',
    'Check what the session wrote last, and write again what is missing. Its next queries run as usual.',
  ),
  ERR_DRAINING: transient(
    'The node is shutting down and accepts no new queries.',
    'Send the query to another node.',
  ),
  ERR_QUORUM_LOST: transient(
    'The node reaches too few members for a quorum, and its minorityPolicy refuses the query.',
    'Ask a node on the larger side, or wait until the mesh is whole; rdb status shows the quorum. Remove members that will not return with rdb members:force-leave.',
  ),
  ERR_HOP_LIMIT: transient(
    'A forwarded query would have to be forwarded again.',
    'No action is needed: the sender tries the next peer.',
  ),
  ERR_PEER_UNREACHABLE: transient(
    'The connection to a member failed before the first row.',
    'Run rdb members for the state of that member.',
  ),
  ERR_PROTOCOL: entry(
    'no',
    'no',
    3,
  )(
    'The other side sent a message that the protocol does not allow.',
    'Compare the versions of both sides with rdb members --json.',
  ),
  ERR_EVENTS_LOST: transient(
    'Events were dropped because the reader of an event stream was too slow.',
    'Subscribe again, starting with a snapshot.',
  ),
  ERR_NO_HANDLER: transient(
    'No program at the receiving node handles messages of this type.',
    'Start the program that handles it, and check the spelling of the type.',
  ),
  ERR_HANDLER_FAILED: entry(
    'unknown',
    'unsafe',
    1,
  )(
    'The program that received the message threw an error while it handled it.',
    'Read the log of that program, and check what it did before you send the message again.',
  ),
  ERR_MESSAGE_UNCONFIRMED: entry(
    'unknown',
    'unsafe',
    4,
  )(
    'A message was not confirmed, or a request not answered, in time. A program may have handled it.',
    'Check whether it took effect before you send it again.',
  ),
  ERR_MESSAGE_CANCELLED: entry(
    'unknown',
    'unsafe',
    130,
  )(
    'The caller cancelled a message or request.',
    'Check whether it took effect before you send it again.',
  ),
  ERR_MESSAGE_TOO_LARGE: refused(
    'The body of a message or reply exceeds 1 MiB.',
    'Send a smaller body, or send the location of the data.',
  ),
  ERR_PEER_VERSION: entry(
    'no',
    'no',
    3,
  )(
    'The other node runs a release that is too old to work with this one.',
    'Upgrade through 0.9.0: bring all nodes to 0.9.0 first, and then to this version.',
  ),
  ERR_NODE_STOPPED: entry(
    'no',
    'no',
    3,
  )('The program used a node or client after stopping it.', 'Create a new one.'),
  ERR_HTTP_UNPROTECTED: misuse(
    'HTTP would listen beyond loopback without a token file or TLS files.',
    'Set http.tokenFile, http.tlsCert and http.tlsKey, or listen on 127.0.0.1 behind a proxy that does both.',
  ),
  ERR_POSTGRES_UNPROTECTED: misuse(
    'PostgreSQL clients of other hosts would be served without TLS files or without users.',
    'Set postgres.tlsCert and postgres.tlsKey, and add a user with rdb users:add; or listen on 127.0.0.1.',
  ),
  ERR_REQUEST_INVALID: misuse(
    'An HTTP request is malformed or did not arrive completely in time.',
    'Correct the request; docs/openapi.yaml describes each one.',
  ),
  ERR_REQUEST_TOO_LARGE: misuse(
    'The body of an HTTP request exceeds http.bodyMax, or its headers exceed 16 KiB.',
    'Shorten the request, or raise http.bodyMax.',
  ),
  ERR_MEDIA_TYPE: misuse(
    'The body of an HTTP request is compressed or not application/json.',
    'Send uncompressed JSON with the header Content-Type: application/json.',
  ),
  ERR_NOT_ACCEPTABLE: misuse(
    'The Accept header of an HTTP request names no format that the node can return.',
    'Accept application/json; for queries also application/x-ndjson, text/csv or application/vnd.apache.arrow.stream.',
  ),
  ERR_RESOURCE_UNKNOWN: misuse(
    'An HTTP request names an unknown path or method.',
    'Check docs/openapi.yaml for the paths and methods.',
  ),
  ERR_METHOD: misuse(
    'The path of an HTTP request exists, but does not accept its method.',
    'Use a method that the header Allow names.',
  ),
  ERR_TOKEN: entry(
    'no',
    'no',
    3,
  )(
    'An HTTP request has no token, or a wrong one.',
    'Create a token at the node with rdb tokens:add NAME, or take that of http.tokenFile. Send it as Authorization: Bearer TOKEN.',
  ),
  ERR_TOKEN_THROTTLED: transient(
    'This address sent too many wrong tokens, and is refused for up to a minute.',
    'Wait for details.retryAfterSeconds, then send the content of the file that http.tokenFile names.',
  ),
  ERR_FORBIDDEN: refused(
    'A permission forbids what a client or node asked for; details.rule names it.',
    'Use other credentials, or change the rule.',
  ),
  ERR_CROSS_SITE: entry(
    'no',
    'no',
    3,
  )(
    'An HTTP request names a host other than loopback, or comes from a page of another site.',
    'Use 127.0.0.1 or localhost, or set http.tokenFile to allow other names.',
  ),
  ERR_ROWS_MAX: refused(
    'The result has more rows than http.rowsMax allows.',
    'Ask for fewer rows, raise http.rowsMax, or use rdb db:query, which has no limit.',
  ),
  ERR_NO_COORDINATION: unsettled(
    'No quorum of voters answers, or no coordination group was founded.',
    'See rdb coordination:status. Found a group once with rdb coordination:init.',
  ),
  ERR_VALUE_CHANGED: refused(
    'Another change of the same value was faster.',
    'Read the value again, then repeat the change.',
  ),
  ERR_LEASE_BUSY: transient(
    'Another node holds the lease.',
    'Wait for its end, or see with rdb lease:list who holds it.',
  ),
  ERR_LEASE_LOST: unsettled(
    'A lease ended before it was released: it could not be renewed in time, or an operator ended it.',
    'Stop the work that the lease protects, then acquire it again.',
  ),
  ERR_TOKENS_BEHIND: refused(
    'A lease could get a fencing token that was given before: the agreed log, etcd or a data folder has gone back to an earlier state.',
    'Bring back the latest data if you can. Otherwise run rdb coordination:raise-tokens once.',
  ),
  ERR_OUTPUT: entry(
    'no',
    'safe',
    1,
  )(
    'The output of a command cannot be written, for example because the disk is full.',
    'Free some space, discard the partial output, and run the command again.',
  ),
  ERR_INTERNAL: entry(
    'unknown',
    'unsafe',
    70,
  )('This program has a bug.', 'Report it with the log of the node.'),
}

export type ErrorCode = keyof typeof ERRORS
