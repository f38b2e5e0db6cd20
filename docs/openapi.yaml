openapi: 3.1.0
info:
  title: ReedBase Mesh, HTTP beside a node
  version: 0.10.0
  summary: Health, queries, views, events and metrics of one node.
  description: |
    Served on 127.0.0.1:7480 unless `http.listen` says otherwise; `rdb status` shows where. On loopback a request must name loopback in its Host
    header; where `http.tokenFile` is set, everything but health and the dashboard's files needs that token, and ten wrong ones within a minute from
    an address are followed by 429. Requests that come from a page of another site are refused. While the node has no token, its own Unix user
    needs none, and nobody on loopback needs one for `/metrics`. Errors are `application/problem+json` (RFC 9457) with a code of docs/ERRORS.md, also for invalid HTTP: 400, 408 where a request did not
    arrive in time, 417, 431 where its headers are too long. A client that reads nothing for 30 s is disconnected. Fields may be added within v1; none is removed or changes its meaning.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: http://127.0.0.1:7480
tags:
  - name: health
    description: For load balancers and supervisors; no token. The status code is the verdict.
  - name: queries
  - name: views
  - name: events
  - name: session
  - name: files
security:
  - bearer: []
  - session: []
paths:
  /health:
    get:
      tags: [health]
      operationId: getHealth
      summary: Overall health, with reasons.
      description:
        200 for pass and warn, 503 for fail. Overload, a partition, an unwritable disk and firing
        alerts warn; shutting down, a minority that refuses queries, and no ready copy of any of its
        databases fail.
      security: []
      responses:
        '200':
          {
            description: 'It serves; `warn` says that somebody should look.',
            content: { application/json: { schema: { $ref: '#/components/schemas/Health' } } },
          }
        '503':
          {
            description: 'Send clients elsewhere.',
            content: { application/json: { schema: { $ref: '#/components/schemas/Health' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /health/check:
    get:
      tags: [health]
      operationId: checkHealth
      summary: The same verdict, short, for load balancers; HEAD as well.
      security: []
      responses:
        '200': { $ref: '#/components/responses/Fit' }
        '503': { $ref: '#/components/responses/Unfit' }
        default: { $ref: '#/components/responses/Problem' }
    options:
      tags: [health]
      operationId: checkHealthByOptions
      summary: The same, for those that probe with OPTIONS.
      security: []
      responses:
        '200': { $ref: '#/components/responses/Fit' }
        '503': { $ref: '#/components/responses/Unfit' }
        default: { $ref: '#/components/responses/Problem' }
  /health/live:
    get:
      tags: [health]
      operationId: getLiveness
      summary: 200 as long as the process answers; for a supervisor that restarts it otherwise.
      security: []
      responses:
        '200':
          description: It is alive.
          content:
            application/json:
              schema:
                {
                  type: object,
                  required: [status, name, peerId],
                  properties:
                    { status: { const: pass }, name: { type: string }, peerId: { type: string } },
                  additionalProperties: false,
                }
        default: { $ref: '#/components/responses/Problem' }
  /health/ready:
    get:
      tags: [health]
      operationId: getReadiness
      summary: Whether the next query should be sent here, of any database or of one.
      description:
        A query that this node would forward counts as served. 503 from the moment at which the node
        begins to stop, while running queries still finish.
      security: []
      parameters:
        - { name: database, in: query, schema: { type: string } }
      responses:
        '200': { $ref: '#/components/responses/Verdict' }
        '503': { $ref: '#/components/responses/Verdict' }
        default: { $ref: '#/components/responses/Problem' }
  /health/metrics:
    get:
      tags: [health]
      operationId: getHealthMetrics
      summary: The main figures; always 200.
      security: []
      responses:
        '200':
          description: Figures of this moment.
          content:
            application/json:
              schema:
                type: object
                required:
                  [
                    uptimeMs,
                    load,
                    members,
                    rates,
                    rssBytes,
                    processCpuPercent,
                    eventLoopDelayMs,
                    alerts,
                    http,
                  ]
                properties:
                  uptimeMs: { type: number }
                  load: { $ref: '#/components/schemas/Load' }
                  members: { $ref: '#/components/schemas/MembersByState' }
                  rates: { $ref: '#/components/schemas/Rates' }
                  rssBytes: { type: integer }
                  processCpuPercent: { type: [number, 'null'], description: 100 is one core. }
                  eventLoopDelayMs: { type: [number, 'null'] }
                  alerts:
                    {
                      type: object,
                      required: [warning, critical],
                      properties: { warning: { type: integer }, critical: { type: integer } },
                      additionalProperties: false,
                    }
                  http:
                    {
                      type: object,
                      required: [requestsInFlight],
                      properties: { requestsInFlight: { type: integer } },
                      additionalProperties: false,
                    }
                additionalProperties: false
        default: { $ref: '#/components/responses/Problem' }
  /health/membership:
    get:
      tags: [health]
      operationId: getMembershipHealth
      summary: How the mesh looks from here. 503 without a quorum, and when the node takes no part.
      security: []
      responses:
        '200': { $ref: '#/components/responses/MembershipHealth' }
        '503': { $ref: '#/components/responses/MembershipHealth' }
        default: { $ref: '#/components/responses/Problem' }
  /primary:
    get:
      tags: [health]
      operationId: checkPrimary
      summary:
        200 where this node has the ready primary of the database, or of each of its databases.
      description:
        As Patroni's endpoint of that name, HEAD as well. 503 also while it shuts down, and in a
        minority that does not write.
      security: []
      parameters: &primaryParameters
        - { name: database, in: query, schema: { type: string } }
      responses: &roleResponses
        '200': { $ref: '#/components/responses/Role' }
        '503': { $ref: '#/components/responses/Role' }
        default: { $ref: '#/components/responses/Problem' }
    options:
      tags: [health]
      operationId: checkPrimaryByOptions
      summary: The same, for those that probe with OPTIONS.
      security: []
      parameters: *primaryParameters
      responses: *roleResponses
  /primary/{database}:
    get:
      tags: [health]
      operationId: checkPrimaryOf
      summary: The same with the database in the path.
      security: []
      parameters: &primaryOfParameters
        - { name: database, in: path, required: true, schema: { type: string } }
      responses: *roleResponses
    options:
      tags: [health]
      operationId: checkPrimaryOfByOptions
      summary: The same, for those that probe with OPTIONS.
      security: []
      parameters: *primaryOfParameters
      responses: *roleResponses
  /replica:
    get:
      tags: [health]
      operationId: checkReplica
      summary: 200 where this node has a ready replica of the database, or of each of its databases.
      description:
        As Patroni's endpoint of that name, HEAD as well, with lag as a time. 503 also while it
        shuts down, and in a minority that refuses queries.
      security: []
      parameters: &replicaParameters
        - { name: database, in: query, schema: { type: string } }
        - {
            name: lag,
            in: query,
            description:
              'The most that it may be behind the primary, such as 5s or 500ms. A copy that does not
              know its lag is not fit then.',
            schema: { type: string, pattern: '^\d+(\.\d+)?\s?(ms|s|m|h)$' },
          }
      responses: *roleResponses
    options:
      tags: [health]
      operationId: checkReplicaByOptions
      summary: The same, for those that probe with OPTIONS.
      security: []
      parameters: *replicaParameters
      responses: *roleResponses
  /replica/{database}:
    get:
      tags: [health]
      operationId: checkReplicaOf
      summary: The same with the database in the path.
      security: []
      parameters: &replicaOfParameters
        - { name: database, in: path, required: true, schema: { type: string } }
        - { name: lag, in: query, schema: { type: string, pattern: '^\d+(\.\d+)?\s?(ms|s|m|h)$' } }
      responses: *roleResponses
    options:
      tags: [health]
      operationId: checkReplicaOfByOptions
      summary: The same, for those that probe with OPTIONS.
      security: []
      parameters: *replicaOfParameters
      responses: *roleResponses
  /api/v1/query:
    post:
      tags: [queries]
      operationId: query
      summary: Runs a statement where the router sends it, and streams the result.
      description: |
        The format is that of the header Accept. Rows are read as fast as the client reads them, and a client that leaves cancels the query in its
        engine. What fails before the second batch has its own status. Later, JSON ends with `error` and `stats` null, lines end with `$error`, and the
        connections of CSV and Arrow are broken off. Rows beyond `http.rowsMax` end with ERR_ROWS_MAX in the same way.
      parameters:
        - {
            name: traceparent,
            in: header,
            description:
              'W3C Trace Context of who asks; the query is part of that trace. What is malformed is
              ignored.',
            schema: { type: string },
          }
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/QueryRequest' } } }
      responses:
        '200':
          description: The result.
          headers:
            X-Reedbase-Route:
              {
                description:
                  'Decision, node and latency: `forward; node=remote1; latency=12.346ms`.',
                schema: { type: string },
              }
            X-Reedbase-Trace-Id:
              {
                description: 'Where the node traces, of an error too.',
                schema: { type: string, pattern: '^[0-9a-f]{32}$' },
              }
            X-Reedbase-Reason:
              {
                description: 'Why, in one sentence; ? for what is not ASCII.',
                schema: { type: string },
              }
            X-Reedbase-Warnings:
              description:
                The warnings of the result as a JSON array of Warning, in ASCII and at most 3,000
                bytes. Those that do not fit are counted. Absent without warnings.
              schema: { type: string }
          content:
            application/json: { schema: { $ref: '#/components/schemas/QueryAnswer' } }
            application/x-ndjson:
              schema:
                type: string
                description:
                  'A JSON object a row; columns that share a name are told apart, `a`, `a_1`. The
                  last line is no row: `{"$end": {"stats", "route"}}`, or `{"$error": problem}`.
                  Without it, the answer was broken off. `$end` also has `warnings` if there are
                  any.'
            text/csv:
              schema:
                type: string
                description:
                  'RFC 4180 with a header line and LF. Null is empty, an empty text is `""`. Ends
                  with the trailer X-Reedbase-Rows; over HTTP/1.0, which has none, nothing tells a
                  whole answer from one that was broken off.'
            application/vnd.apache.arrow.stream: { schema: { description: An Arrow IPC stream. } }
        '503':
          description:
            '`http.requestsMax` queries are running, or no node can take it; the code tells which.'
          headers: { Retry-After: { description: Seconds., schema: { type: string } } }
          content:
            { application/problem+json: { schema: { $ref: '#/components/schemas/Problem' } } }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/explain:
    post:
      tags: [queries]
      operationId: explain
      summary: What would become of a query now, with every candidate. Nothing runs.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/ExplainRequest' } } }
      responses:
        '200':
          {
            description: The decision.,
            content: { application/json: { schema: { $ref: '#/components/schemas/Explain' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/status:
    get:
      tags: [views]
      operationId: getStatus
      summary: This node.
      responses:
        '200':
          {
            description: As `rdb status --json`.,
            content: { application/json: { schema: { $ref: '#/components/schemas/Status' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/members:
    get:
      tags: [views]
      operationId: getMembers
      summary: Every member that is known, this node first.
      responses:
        '200':
          {
            description: As `rdb members --json`.,
            content:
              {
                application/json:
                  {
                    schema:
                      {
                        type: object,
                        required: [members],
                        properties:
                          {
                            members:
                              { type: array, items: { $ref: '#/components/schemas/Member' } },
                          },
                        additionalProperties: false,
                      },
                  },
              },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/databases:
    get:
      tags: [views]
      operationId: getDatabases
      summary: Every database that somebody serves, with its copies.
      responses:
        '200':
          {
            description: By name.,
            content:
              {
                application/json:
                  {
                    schema:
                      {
                        type: object,
                        required: [databases],
                        properties:
                          {
                            databases:
                              { type: array, items: { $ref: '#/components/schemas/Database' } },
                          },
                        additionalProperties: false,
                      },
                  },
              },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/nodes:
    get:
      tags: [views]
      operationId: getNodes
      summary: The nodes that serve a database, with status, load and latency from here.
      parameters:
        - { name: database, in: query, required: true, schema: { type: string } }
      responses:
        '200':
          {
            description: As `rdb db:nodes --json`.,
            content: { application/json: { schema: { $ref: '#/components/schemas/Nodes' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/routes:
    get:
      tags: [views]
      operationId: getRoutes
      summary: The last queries, where each went and why, the newest first.
      parameters:
        - {
            name: limit,
            in: query,
            schema: { type: integer, minimum: 1, maximum: 1000, default: 100 },
          }
      responses:
        '200':
          {
            description: 'None with `queryLog: off`.',
            content:
              {
                application/json:
                  {
                    schema:
                      {
                        type: object,
                        required: [queries],
                        properties:
                          {
                            queries:
                              { type: array, items: { $ref: '#/components/schemas/QueryRecord' } },
                          },
                        additionalProperties: false,
                      },
                  },
              },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/statements:
    get:
      tags: [views]
      operationId: getStatements
      summary: The queries of `/api/v1/routes`, grouped by shape, the most time first.
      parameters:
        - { name: database, in: query, schema: { type: string } }
      responses:
        '200':
          description: 'None with `queryLog: off`.'
          content:
            application/json:
              schema:
                type: object
                required: [statements]
                properties:
                  statements:
                    { type: array, items: { $ref: '#/components/schemas/StatementGroup' } }
                additionalProperties: false
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/slow-queries:
    get:
      tags: [views]
      operationId: getSlowQueries
      summary: The last slow queries with their plans, the newest first.
      parameters:
        - { name: database, in: query, schema: { type: string } }
        - {
            name: order,
            in: query,
            schema: { type: string, enum: [newest, slowest], default: newest },
          }
        - {
            name: limit,
            in: query,
            schema: { type: integer, minimum: 1, maximum: 1000, default: 100 },
          }
      responses:
        '200':
          {
            description: 'None with `queryLog: off`.',
            content:
              {
                application/json:
                  {
                    schema:
                      {
                        type: object,
                        required: [queries],
                        properties:
                          {
                            queries:
                              { type: array, items: { $ref: '#/components/schemas/SlowQuery' } },
                          },
                        additionalProperties: false,
                      },
                  },
              },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/latency:
    get:
      tags: [views]
      operationId: getLatency
      summary:
        Round trips from here, to all peers now, or over hours to those that serve a database.
      parameters:
        - { name: database, in: query, schema: { type: string } }
        - {
            name: hours,
            in: query,
            description: With a database.,
            schema: { type: number, minimum: 0.1, maximum: 24, default: 1 },
          }
      responses:
        '200':
          description: One or the other.
          content:
            {
              application/json:
                {
                  schema:
                    {
                      anyOf:
                        [
                          { $ref: '#/components/schemas/PeerLatencies' },
                          { $ref: '#/components/schemas/Latency' },
                        ],
                    },
                },
            }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/history:
    get:
      tags: [views]
      operationId: getHistory
      summary: Recorded figures of a time range, for charts, from the history on disk.
      description: |
        The range is divided into equal steps of at least a minute, at most as many as `points`. In a mesh with more than 5 peers, the lines are the
        median, the 95th percentile and the highest of all, this node, and `peer`. A value is null where nothing was recorded.
      parameters:
        - {
            name: metric,
            in: query,
            description:
              '`latency`: round trips to the peers. `cpu`: CPU load of this node and its peers.
              `queries`: queries from clients of this node, those it forwarded, and all that failed
              here.',
            schema: { enum: [latency, cpu, queries, replica-reads], default: latency },
          }
        - {
            name: from,
            in: query,
            description: 'ISO 8601 or milliseconds since 1970; an hour before `to` by default.',
            schema: { type: string },
          }
        - {
            name: to,
            in: query,
            description: 'ISO 8601 or milliseconds since 1970; the current time by default.',
            schema: { type: string },
          }
        - {
            name: points,
            in: query,
            schema: { type: integer, minimum: 10, maximum: 1000, default: 360 },
          }
        - {
            name: peer,
            in: query,
            description: 'PeerId of a member that gets a line of its own.',
            schema: { type: string, minLength: 1, maxLength: 200 },
          }
      responses:
        '200':
          {
            description: 'At most 8 lines, or none and the reason.',
            content: { application/json: { schema: { $ref: '#/components/schemas/History' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/history/events:
    get:
      tags: [views]
      operationId: getHistoryEvents
      summary: What happened in a time range, as marks for charts.
      description:
        The latest 2,000 events of this run and of earlier ones, if the node keeps history on disk.
      parameters:
        - {
            name: from,
            in: query,
            description: 'ISO 8601 or milliseconds since 1970; an hour before `to` by default.',
            schema: { type: string },
          }
        - {
            name: to,
            in: query,
            description: 'ISO 8601 or milliseconds since 1970; the current time by default.',
            schema: { type: string },
          }
      responses:
        '200':
          description: The oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [events]
                properties:
                  events:
                    type: array
                    maxItems: 2000
                    items:
                      type: object
                      required: [atWallMs, kind, title]
                      properties:
                        atWallMs: { type: integer }
                        kind: { enum: [failed, joined, left, drill, alert] }
                        title: { type: string }
                      additionalProperties: false
                additionalProperties: false
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/forecast:
    get:
      tags: [views]
      operationId: getForecast
      summary: Expected CPU and query rates of this node in the next 30 minutes.
      responses:
        '200':
          description: The CPU first, then the databases that the client may see.
          content:
            application/json:
              schema:
                type: object
                required: [node, series, problem]
                properties:
                  node: { type: string }
                  series: { type: array, items: { $ref: '#/components/schemas/SeriesForecast' } }
                  problem: { type: [string, 'null'] }
                additionalProperties: false
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/load:
    get:
      tags: [views]
      operationId: getLoad
      summary: Load of this node at its last reading, and of each member as reported.
      responses:
        '200':
          description: This node first.
          content:
            application/json:
              schema:
                type: object
                required: [local, nodes]
                properties:
                  local: { anyOf: [{ $ref: '#/components/schemas/LoadReading' }, { type: 'null' }] }
                  nodes:
                    type: array
                    items:
                      type: object
                      required: [peerId, name, isLocal, state, status, load]
                      properties:
                        peerId: { type: string }
                        name: { type: string }
                        isLocal: { type: boolean }
                        state: { $ref: '#/components/schemas/MemberState' }
                        status: { $ref: '#/components/schemas/PeerStatus' }
                        load:
                          { anyOf: [{ $ref: '#/components/schemas/AgedLoad' }, { type: 'null' }] }
                      additionalProperties: false
                additionalProperties: false
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/settings:
    get:
      tags: [views]
      operationId: getSettings
      summary: Settings that all nodes of the mesh agree on.
      parameters:
        - name: mesh
          in: query
          description: 1 asks every member for its state of the settings. That takes up to 8 s.
          schema: { enum: ['0', '1'], default: '0' }
      responses:
        '200':
          {
            description: As this node knows them. Secrets in URLs are masked.,
            content:
              { application/json: { schema: { $ref: '#/components/schemas/MeshSettings' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/cost:
    get:
      tags: [views]
      operationId: getCost
      summary: Bytes, query time and money of the whole mesh, for which every member is asked.
      responses:
        '200':
          description: The answer of `rdb cost --json`.
          content:
            application/json:
              schema:
                type: object
                required: [nodes, silent, withoutPrices, total, databases, rows]
                properties:
                  nodes: { type: array, items: { type: object } }
                  silent: { type: array, items: { type: object } }
                  withoutPrices: { type: array, items: { type: string } }
                  total: { type: object }
                  databases: { type: array, items: { type: object } }
                  rows: { type: array, items: { type: object } }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/alerts:
    get:
      tags: [views]
      operationId: getAlerts
      summary: Alerts that are pending, firing, or were resolved within the last hour.
      responses:
        '200':
          {
            description: Of this node.,
            content:
              {
                application/json:
                  {
                    schema:
                      {
                        type: object,
                        required: [alerts],
                        properties:
                          {
                            alerts: { type: array, items: { $ref: '#/components/schemas/Alert' } },
                          },
                        additionalProperties: false,
                      },
                  },
              },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/live:
    get:
      tags: [views]
      operationId: getLiveState
      summary: The mesh at a glance; made at most once a second.
      responses:
        '200':
          {
            description: What the dashboard shows.,
            content: { application/json: { schema: { $ref: '#/components/schemas/LiveState' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/live/history:
    get:
      tags: [views]
      operationId: getLiveHistory
      summary:
        This node's load and the queries of its clients over the last quarter of an hour, a point
        each 10 s, since its HTTP server started.
      responses:
        '200':
          {
            description: What the charts of the dashboard begin with.,
            content: { application/json: { schema: { $ref: '#/components/schemas/LiveHistory' } } },
          }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/events:
    get:
      tags: [events]
      operationId: getEvents
      summary: What happens, as server-sent events; as a list for who accepts JSON.
      description: |
        Events `mesh`, `query` and `alert` have ids: the header Last-Event-ID goes on after that one, from the last 1,000. `lost` says that some between
        are not kept any more, `skipped` how many queries of a second beyond 100 were left out, `end` that the node stops. `state` has no id. A
        comment comes every 15 s. A reader that is 4 MiB behind is cut off. As many streams as
        `http.requestsMax` says may be open, beside the queries; more are answered with 503. One whose reader takes nothing for 30 s is ended.
      parameters:
        - {
            name: state,
            in: query,
            description: '1: also `state`, at once and in each second in which it changed.',
            schema: { enum: ['0', '1'], default: '0' },
          }
        - {
            name: recent,
            in: query,
            description: 'So many of the last events come first, without Last-Event-ID.',
            schema: { type: integer, minimum: 0, maximum: 1000, default: 0 },
          }
        - { name: Last-Event-ID, in: header, schema: { type: string } }
      responses:
        '200':
          description:
            A stream until one side ends it; or the last 1,000 events of the mesh, the oldest first.
          content:
            text/event-stream:
              schema:
                type: string
                description: |
                  event: mesh (Event), query (QueryRecord), alert (Alert), state (LiveState), skipped ({"queries": number}), lost ({}), end ({}).
            application/json:
              schema:
                {
                  type: object,
                  required: [events],
                  properties:
                    { events: { type: array, items: { $ref: '#/components/schemas/Event' } } },
                  additionalProperties: false,
                }
        default: { $ref: '#/components/responses/Problem' }
  /api/v1/session:
    get:
      tags: [session]
      operationId: getSession
      summary: Whether a token is asked for, and whether this request has it.
      security: []
      responses:
        '200': { $ref: '#/components/responses/Session' }
        default: { $ref: '#/components/responses/Problem' }
    post:
      tags: [session]
      operationId: openSession
      summary: Gives a browser a cookie for the token.
      description:
        HttpOnly, SameSite=Strict, Secure with TLS, for 12 hours or until the node restarts. It does
        not hold the token.
      security: []
      requestBody:
        required: true
        content:
          {
            application/json:
              {
                schema:
                  {
                    type: object,
                    required: [token],
                    properties: { token: { type: string } },
                    additionalProperties: false,
                  },
              },
          }
      responses:
        '200': { $ref: '#/components/responses/Session' }
        default: { $ref: '#/components/responses/Problem' }
    delete:
      tags: [session]
      operationId: endSession
      summary: Ends the session at the node, and takes the cookie back.
      security: []
      responses:
        '200': { $ref: '#/components/responses/Session' }
        default: { $ref: '#/components/responses/Problem' }
  /metrics:
    get:
      tags: [views]
      operationId: getMetrics
      summary: Metrics in the Prometheus text format; docs/METRICS.md lists them.
      responses:
        '200':
          { description: For a scraper., content: { text/plain: { schema: { type: string } } } }
        default: { $ref: '#/components/responses/Problem' }
  /:
    get:
      tags: [files]
      operationId: getDashboard
      summary: The dashboard.
      security: []
      responses:
        '200': { description: A page., content: { text/html: { schema: { type: string } } } }
        '304': { description: As the one that the client has. }
        default: { $ref: '#/components/responses/Problem' }
  /assets/{file}:
    get:
      tags: [files]
      operationId: getDashboardFile
      summary: A script, style or image of the dashboard.
      security: []
      parameters:
        - {
            name: file,
            in: path,
            required: true,
            description: May hold slashes.,
            schema: { type: string },
          }
      responses:
        '200':
          {
            description: Its content; the header ETag names it.,
            content: { '*/*': { schema: { type: string } } },
          }
        '304': { description: As the one that the client has. }
        default: { $ref: '#/components/responses/Problem' }
components:
  securitySchemes:
    bearer:
      { type: http, scheme: bearer, description: The text of the file that `http.tokenFile` names. }
    session:
      type: apiKey
      in: cookie
      name: reedbase_session_SUFFIX
      description: SUFFIX stands for the last eight characters of the node's PeerId.
  responses:
    Problem:
      {
        description: An error.,
        content: { application/problem+json: { schema: { $ref: '#/components/schemas/Problem' } } },
      }
    Fit:
      {
        description: It serves.,
        content: { application/json: { schema: { $ref: '#/components/schemas/ShortVerdict' } } },
      }
    Unfit:
      {
        description: Send clients elsewhere.,
        content: { application/json: { schema: { $ref: '#/components/schemas/ShortVerdict' } } },
      }
    Verdict:
      {
        description: 200 for pass and warn.,
        content: { application/json: { schema: { $ref: '#/components/schemas/Verdict' } } },
      }
    MembershipHealth:
      {
        description: 200 for pass and warn.,
        content:
          { application/json: { schema: { $ref: '#/components/schemas/MembershipHealth' } } },
      }
    Role:
      {
        description: 200 where each copy that was asked about is fit.,
        content: { application/json: { schema: { $ref: '#/components/schemas/Role' } } },
      }
    Session:
      {
        description: How it stands now.,
        content:
          {
            application/json:
              {
                schema:
                  {
                    type: object,
                    required: [tokenRequired, open],
                    properties: { tokenRequired: { type: boolean }, open: { type: boolean } },
                    additionalProperties: false,
                  },
              },
          },
      }
  schemas:
    Problem:
      type: object
      description: RFC 9457, with our code and what to do.
      required: [type, title, status, code, detail, nextStep, details]
      properties:
        type: { type: string, pattern: '^urn:reedbase-mesh:error:ERR_' }
        title: { type: string, description: When the code occurs. }
        status: { type: integer, minimum: 400, maximum: 599 }
        code: { type: string, pattern: '^ERR_[A-Z_]+$' }
        detail: { type: string, description: What happened this time. }
        nextStep: { type: string }
        details:
          {
            type: object,
            description: 'Facts for programs, such as the position in the SQL.',
            additionalProperties: { type: [string, number, boolean, 'null'] },
          }
      additionalProperties: false
    HealthStatus: { enum: [pass, warn, fail] }
    ShortVerdict:
      {
        type: object,
        required: [status],
        properties: { status: { $ref: '#/components/schemas/HealthStatus' } },
        additionalProperties: false,
      }
    Reason:
      type: object
      required: [check, status, reason]
      properties:
        check: { enum: [state, quorum, partition, databases, load, local-health, tables, alerts] }
        status: { enum: [warn, fail] }
        reason: { type: string }
      additionalProperties: false
    Verdict:
      type: object
      required: [status, reasons]
      properties:
        status: { $ref: '#/components/schemas/HealthStatus' }
        reasons:
          {
            type: array,
            description: Failures first; none for pass.,
            items: { $ref: '#/components/schemas/Reason' },
          }
      additionalProperties: false
    Health:
      type: object
      required: [status, reasons, name, peerId, version, uptimeMs]
      properties:
        status: { $ref: '#/components/schemas/HealthStatus' }
        reasons: { type: array, items: { $ref: '#/components/schemas/Reason' } }
        name: { type: string }
        peerId: { type: string }
        version: { type: string }
        uptimeMs: { type: number }
      additionalProperties: false
    MembershipHealth:
      type: object
      required: [status, reasons, state, members, quorum, partition, localHealth, connectedPeers]
      properties:
        status: { $ref: '#/components/schemas/HealthStatus' }
        reasons: { type: array, items: { $ref: '#/components/schemas/Reason' } }
        state: { $ref: '#/components/schemas/MemberState' }
        members: { $ref: '#/components/schemas/MembersByState' }
        quorum: { $ref: '#/components/schemas/Quorum' }
        partition: { anyOf: [{ $ref: '#/components/schemas/Partition' }, { type: 'null' }] }
        localHealth: { $ref: '#/components/schemas/LocalHealth' }
        connectedPeers: { type: integer }
      additionalProperties: false
    Role:
      type: object
      required: [status, role, problem, databases]
      properties:
        status: { enum: [pass, fail] }
        role: { enum: [primary, replica] }
        problem: { type: [string, 'null'], description: What holds for all of them. }
        databases:
          type: array
          items:
            type: object
            required: [name, role, ready, lagMs, problem]
            properties:
              {
                name: { type: string },
                role: { type: string },
                ready: { type: boolean },
                lagMs: { type: [number, 'null'] },
                problem: { type: [string, 'null'] },
              }
            additionalProperties: false
      additionalProperties: false
    ExplainRequest:
      type: object
      required: [database, sql]
      properties:
        database: &database { type: string, minLength: 1 }
        sql: &sql { type: string, minLength: 1, description: One statement. }
        parameters: &parameters
          type: array
          description:
            'Values of its placeholders in order. Whole numbers keep all their digits; an object
            names a type: {"type": "DECIMAL(18,3)", "value": "12.340"}.'
          items: { $ref: '#/components/schemas/Parameter' }
        priority: &priority { enum: [critical, high, normal, low], default: normal }
        route: &route
          description: What is asked of the route, also in the words of a hint comment.
          anyOf:
            - type: string
            - type: object
              properties:
                {
                  localOnly: { type: boolean },
                  preferRemote: { type: boolean },
                  zone: { type: string },
                  label:
                    {
                      description: A label that the node must have,
                      as gpu or gpu=a100. Or several.,
                      anyOf: [{ type: string }, { type: array, items: { type: string } }],
                    },
                  maxStalenessMs: { type: number, minimum: 0 },
                  consistency: { enum: [strong, node, eventual] },
                  strategy: { type: string },
                  withinMs: { type: number, minimum: 0 },
                  cheapest: { type: boolean },
                }
              additionalProperties: false
        session:
          &session {
            type: string,
            description:
              'What belongs together: its reads stay on one node and see what it has written.',
          }
      additionalProperties: false
    QueryRequest:
      type: object
      required: [database, sql]
      properties:
        database: *database
        sql: *sql
        parameters: *parameters
        priority: *priority
        route: *route
        session: *session
        after:
          type: string
          description:
            Position of a write that the answer must include, from `stats` of the answer to it.
            Empty to get the position of the next write.
        timeoutMs:
          { type: integer, minimum: 1, default: 30000, description: At most `http.timeoutMax`. }
        explain:
          { type: boolean, default: false, description: Every candidate in `route.candidates`. }
        decimals:
          enum: [text, number]
          default: text
          description:
            How JSON has decimals. As numbers they keep all their digits, which some readers round.
        strict:
          type: boolean
          default: false
          description: Fails a read with ERR_TABLE_FILE if its result would have warnings.
        escapeFormulas:
          type: boolean
          default: false
          description:
            In CSV for spreadsheets, puts an apostrophe before texts that begin like a formula.
            Numbers stay as they are.
        firstRows:
          type: integer
          minimum: 1
          maximum: 10000
          description:
            Returns at most so many rows, and ends the query in its engine after them. `stats` then
            has `hasMore`. Not for Arrow.
      additionalProperties: false
    Parameter:
      anyOf:
        - { type: [string, number, boolean, 'null'] }
        # Its items are parameters again. A reference to itself is a type that does not compile.
        - { type: array, items: {} }
        - {
            type: object,
            required: [type, value],
            properties: { type: { type: string }, value: true },
            additionalProperties: false,
          }
    QueryAnswer:
      type: object
      required: [columns, route, rows, stats]
      properties:
        columns:
          {
            type: array,
            items:
              {
                type: object,
                required: [name, type],
                properties:
                  {
                    name: { type: string },
                    type: { type: string, description: The engine's name of it. },
                  },
                additionalProperties: false,
              },
          }
        route: { anyOf: [{ $ref: '#/components/schemas/Route' }, { type: 'null' }] }
        warnings:
          type: array
          description: Reasons why the rows may be wrong or incomplete. Absent without any.
          items: { $ref: '#/components/schemas/Warning' }
        rows:
          type: array
          description:
            'In the order of the columns. Integers are numbers with all their digits, which some
            readers round; decimals are strings unless `decimals` is `number`; blobs \x and
            hexadecimal digits; NaN and Infinity strings.'
          items: { type: array }
        stats: { anyOf: [{ $ref: '#/components/schemas/AnswerStats' }, { type: 'null' }] }
        error: { $ref: '#/components/schemas/Problem' }
      additionalProperties: false
    Warning:
      type: object
      required: [table, kind, message, nextStep, file, line, column]
      properties:
        table: { type: [string, 'null'] }
        kind:
          type: string
          description: Stable, such as `schema-change`. `more-warnings` counts those left off.
        message: { type: string }
        nextStep: { type: [string, 'null'], description: Names the setting that settles it. }
        file: { type: [string, 'null'] }
        line: { type: [integer, 'null'], description: From 1. }
        column: { type: [string, 'null'] }
        count: { type: integer, description: Only with the kind `more-warnings`. }
      additionalProperties: false
    AnswerStats:
      type: object
      required: [rows, engineMs, totalMs]
      properties:
        {
          rows: { type: integer },
          engineMs:
            {
              type: [number, 'null'],
              description: Where the engine ran it. Null if `firstRows` ended the query.,
            },
          hasMore: { const: true, description: The result has more rows than `firstRows`. },
          totalMs: { type: number, description: From the request's arrival to the last row. },
          position:
            {
              type: string,
              description:
                'For the next `after`. Absent while the last one is valid, and without `after`.',
            },
        }
      additionalProperties: false
    NamedPeer:
      {
        type: object,
        required: [peerId, name],
        properties: { peerId: { type: string }, name: { type: string } },
      }
    Route:
      type: object
      required:
        [decision, executedBy, latencyMs, reason, strategy, failedAttempts, candidates, decisionUs]
      properties:
        decision: { enum: [local, forward, local-overloaded] }
        executedBy: { $ref: '#/components/schemas/NamedPeer' }
        latencyMs: { type: [number, 'null'] }
        reason: { type: string }
        strategy: { type: string }
        failedAttempts: { type: array, items: { $ref: '#/components/schemas/FailedAttempt' } }
        candidates: { type: array, items: { $ref: '#/components/schemas/Candidate' } }
        decisionUs: { type: number }
        price: { $ref: '#/components/schemas/RoutePrice' }
        transport:
          enum: [tls, libp2p]
          description: The stream on which a forwarded query left the node. Only with `explain`.
    RoutePrice:
      type: object
      description: Present if prices took part in the decision.
      required: [expectedCost, expectedSaving]
      properties: { expectedCost: { type: number }, expectedSaving: { type: number } }
    FailedAttempt:
      {
        type: object,
        required: [peerId, name, code, message],
        properties:
          {
            peerId: { type: string },
            name: { type: string },
            code: { type: string },
            message: { type: string },
          },
      }
    Candidate:
      type: object
      required: [peerId, name, latencyMs, cpuPercent, memoryPercent, inFlight, score, verdict]
      properties:
        peerId: { type: string }
        name: { type: string }
        latencyMs: { type: [number, 'null'] }
        cpuPercent: { type: [number, 'null'] }
        memoryPercent: { type: [number, 'null'] }
        inFlight: { type: integer }
        score: { type: [number, 'null'], description: Of the strategy; lower is better. }
        verdict: { type: string }
        price:
          type: object
          description: Absent without prices. A price is null if the node does not state it.
          required: [perGb, perSecond, expectedCost]
          properties:
            perGb: { type: [number, 'null'] }
            perSecond: { type: [number, 'null'] }
            expectedCost: { type: number }
    Explain:
      type: object
      required:
        [
          database,
          access,
          tables,
          priority,
          session,
          decision,
          code,
          reason,
          strategy,
          node,
          target,
          forwardedRatio,
          hotspotRatio,
          hotspots,
          keptTo,
          shared,
          queue,
          candidates,
          omitted,
        ]
      properties:
        database: { type: string }
        access: { enum: [read, write, unknown] }
        tables: { type: array, items: { type: string } }
        priority: { type: string }
        session: { type: [string, 'null'] }
        decision: { enum: [local, forward, local-overloaded, refuse] }
        code: { type: [string, 'null'] }
        reason: { type: string }
        strategy: { type: string }
        node: { $ref: '#/components/schemas/NamedPeer' }
        target: { anyOf: [{ $ref: '#/components/schemas/NamedPeer' }, { type: 'null' }] }
        forwardedRatio: { type: [number, 'null'] }
        hotspotRatio: { type: number }
        hotspots: { type: array }
        consistency: { enum: [strong, node, eventual] }
        price: { $ref: '#/components/schemas/RoutePrice' }
        keptTo: { type: [object, 'null'] }
        shared: { type: [string, 'null'] }
        queue: { type: [object, 'null'] }
        candidates:
          {
            type: array,
            items:
              {
                allOf:
                  [
                    { $ref: '#/components/schemas/Candidate' },
                    {
                      type: object,
                      required: [isLocal, place, role, via, reason],
                      properties:
                        {
                          estimate:
                            {
                              type: object,
                              description: The expected time of the read at this copy.,
                              required:
                                [distanceMs, questionMs, lagMs, queueMs, serviceMs, totalMs],
                              additionalProperties: { type: number },
                            },
                        },
                    },
                  ],
              },
          }
        omitted: { type: integer }
    MemberState: { enum: [joining, alive, suspect, failed, left] }
    PeerStatus: { enum: [healthy, degraded, unhealthy] }
    MembersByState:
      {
        type: object,
        required: [joining, alive, suspect, failed, left],
        additionalProperties: { type: integer },
      }
    Quorum:
      type: object
      required: [hasQuorum, reachable, known, needed, policy]
      properties:
        {
          hasQuorum: { type: boolean },
          reachable: { type: integer },
          known: { type: integer },
          needed: { type: integer },
          policy: { enum: [serve, read-only, refuse] },
        }
    Partition:
      type: object
      required: [partition, sinceWallMs, reachable, away, lost]
      properties:
        {
          partition: { type: string },
          sinceWallMs: { type: number },
          reachable: { type: integer },
          away: { type: integer },
          lost: { type: integer },
        }
    LocalHealth:
      {
        type: object,
        required: [score, max],
        properties: { score: { type: number }, max: { type: number } },
      }
    Load:
      type: object
      required: [cpuPercent, memoryPercent, inFlight, overloaded, drill]
      properties:
        {
          cpuPercent: { type: number },
          memoryPercent: { type: number },
          inFlight: { type: integer },
          overloaded: { type: boolean },
          isRecovering: { type: boolean },
          drill: { type: boolean },
        }
    AgedLoad:
      {
        allOf:
          [
            { $ref: '#/components/schemas/Load' },
            { type: object, required: [ageMs], properties: { ageMs: { type: number } } },
          ],
      }
    SeriesForecast:
      type: object
      required: [database, unit, summary, state, scoredHours, neededHours, next, errors, past]
      properties:
        database: { type: [string, 'null'], description: Null for the CPU of the host. }
        unit: { enum: [percent, per second] }
        summary: { type: string }
        state: { enum: [learning, used, naive] }
        scoredHours: { type: integer }
        neededHours: { type: integer }
        next:
          type: [object, 'null']
          required: [mean, low, high]
          properties: { mean: { type: number }, low: { type: number }, high: { type: number } }
          additionalProperties: false
        errors:
          type: [object, 'null']
          required: [learnt, naive, bestNaive, withinBandRatio]
          properties:
            learnt: { type: number }
            naive: { type: number }
            bestNaive: { enum: [now, last-30-minutes, yesterday] }
            withinBandRatio: { type: number }
          additionalProperties: false
        past:
          type: array
          items:
            type: object
            required: [fromWallMs, actual, forecast]
            properties:
              fromWallMs: { type: number }
              actual: { type: [number, 'null'] }
              forecast: { type: [number, 'null'] }
            additionalProperties: false
      additionalProperties: false
    LoadReading:
      type: object
      required: [cpuPercent, memoryPercent, memoryBytes, processCpuPercent, eventLoopDelayMs]
      properties:
        {
          cpuPercent: { type: number },
          memoryPercent: { type: number },
          memoryBytes: { type: number },
          processCpuPercent: { type: number },
          eventLoopDelayMs: { type: number },
        }
    Status:
      type: object
      required:
        [
          peerId,
          name,
          nameConflict,
          pid,
          state,
          version,
          uptimeMs,
          listen,
          http,
          databases,
          load,
          members,
          localHealth,
          partition,
          quorum,
          counters,
        ]
      properties:
        peerId: { type: string }
        name: { type: string }
        nameConflict: { type: boolean }
        probations:
          type: array
          items:
            type: object
            required: [name, local, untilWallMs, reason]
            properties:
              name: { type: string }
              local: { type: boolean }
              untilWallMs: { type: number }
              reason: { type: string }
        pid: { type: integer }
        state: { $ref: '#/components/schemas/MemberState' }
        version: { type: string }
        build:
          description: The commit of the build, with `-dirty` after local changes; null if unknown.
          type: [string, 'null']
        uptimeMs: { type: number }
        listen:
          {
            type: object,
            required: [tcpMultiaddrs, udp],
            properties:
              { tcpMultiaddrs: { type: array, items: { type: string } }, udp: { type: string } },
          }
        http: { type: [string, 'null'] }
        avoidedCopies: { $ref: '#/components/schemas/AvoidedCopies' }
        cheapReads:
          description: Reads that stay at a busy local copy, because forwarding would cost more.
          type: object
          required: [databases, overload]
          properties:
            databases:
              description: The databases with such reads in the last seconds.
              type: array
              items: { type: string }
            overload:
              description: Null unless such reads have overloaded the host in the last five minutes.
              type: [object, 'null']
              required: [databases, readsPerSecond, endedAgoMs]
              properties:
                databases: { type: array, items: { type: string } }
                readsPerSecond: { type: number, description: The highest rate. }
                endedAgoMs: { type: [number, 'null'], description: Null while the overload lasts. }
        listedServers:
          description: The servers of URLs with `servers=all`.
          type: array
          items: { $ref: '#/components/schemas/NodeRow' }
        tokenProblem: { type: string, description: Why this node refuses leases. }
        isHttpOpen: { type: boolean, description: The node's own Unix user needs no token. }
        postgres: { type: [string, 'null'], description: '`host:port` for PostgreSQL clients.' }
        databases:
          type: array
          items:
            {
              type: object,
              required: [name, role, engine, ready, lagMs],
              properties:
                {
                  name: { type: string },
                  role: { type: string },
                  isReadOnly:
                    { type: boolean, description: A folder or file that follows no primary. },
                  engine: { type: string },
                  ready: { type: boolean },
                  lagMs: { type: [number, 'null'] },
                  replication: { $ref: '#/components/schemas/Replication' },
                  problem:
                    {
                      description: 'Why the copy does not answer, or has old data.',
                      type: [object, 'null'],
                      required: [reason, nextStep],
                      properties: { reason: { type: string }, nextStep: { type: string } },
                    },
                },
            }
        load: { $ref: '#/components/schemas/Load' }
        members: { $ref: '#/components/schemas/MembersByState' }
        joinProblem:
          description:
            Present while the node is alone, and another refuses its key or cluster label.
          type: object
          required: [reason, nextStep]
          properties: { reason: { type: string }, nextStep: { type: string } }
        localHealth: { $ref: '#/components/schemas/LocalHealth' }
        partition: { anyOf: [{ $ref: '#/components/schemas/Partition' }, { type: 'null' }] }
        quorum: { $ref: '#/components/schemas/Quorum' }
        coordination:
          description: The coordination group; null without one.
          anyOf: [{ $ref: '#/components/schemas/CoordinationGroup' }, { type: 'null' }]
        etcd:
          description: The connection to etcd; null unless the nodes agree through it.
          type: [object, 'null']
          required: [server, problem]
          properties:
            server: { type: string, description: 'The server in use, as HOST:PORT.' }
            problem: { type: [string, 'null'], description: Why it fails; null while it answers. }
        settings:
          {
            description: Settings of the whole mesh.,
            type: object,
            required: [version, problems],
            properties:
              {
                version: { type: integer },
                problems:
                  {
                    description: Settings that this node cannot apply.,
                    type: array,
                    items:
                      {
                        type: object,
                        required: [key, reason, nextStep],
                        properties:
                          {
                            key: { type: string },
                            reason: { type: string },
                            nextStep: { type: string },
                          },
                      },
                  },
              },
          }
        counters: { type: object, additionalProperties: { type: number } }
    CoordinationGroup:
      type: object
      required: [group, leader, term, voters, spareVoters]
      properties:
        group: { type: string, description: 32 hexadecimal digits. }
        leader:
          anyOf:
            - type: object
              required: [peerId, name]
              properties: { peerId: { type: string }, name: { type: string } }
            - type: 'null'
        term: { type: integer }
        voters:
          type: array
          items:
            type: object
            required: [peerId, name, isUp, isLeader, isLocal]
            properties:
              peerId: { type: string }
              name: { type: string }
              isUp: { type: boolean }
              hasLostLog: { type: boolean, description: The node is up without its log. }
              isLeader: { type: boolean }
              isLocal: { type: boolean }
        spareVoters:
          type: integer
          description:
            Voters that may still fail before the group loses its quorum; negative once it has.
    LatencySummary:
      type: object
      description:
        Over the last 100 outcomes; times in milliseconds. distanceMs is the shortest recent round
        trip, which routing uses.
      required:
        [
          currentMs,
          distanceMs,
          smoothedMs,
          meanMs,
          p99Ms,
          minMs,
          maxMs,
          lossRatio,
          quality,
          samples,
          consecutiveFailures,
          lastCheckMs,
        ]
      additionalProperties: { type: [number, 'null'] }
    Traffic:
      type: object
      required:
        [
          roundTrips,
          jitterMs,
          lossRatio,
          packetLossRatio,
          firstBytes,
          bytesPerSecond,
          bandwidthBytesPerSecond,
          quality,
        ]
      properties: { bytesPerSecond: { type: number }, quality: { type: [number, 'null'] } }
    Member:
      type: object
      required:
        [
          record,
          name,
          local,
          state,
          stateSinceWallMs,
          suspectedBy,
          status,
          latency,
          load,
          nameConflict,
          denied,
          probationUntilWallMs,
          flapping,
          removedBy,
          path,
        ]
      properties:
        record:
          type: object
          required:
            [
              peerId,
              name,
              incarnation,
              tcpMultiaddrs,
              udpHost,
              udpPort,
              datacenter,
              rack,
              capacity,
              databases,
              softwareVersion,
              wireVersion,
            ]
          properties:
            peerId: { type: string }
            databases: { type: array, items: { type: object, required: [name, role, engine] } }
            labels: { type: object, additionalProperties: { type: string } }
            softwareBuild:
              { type: string, description: The commit of the build; absent if unknown. }
        name: { type: string }
        local: { type: boolean }
        state: { $ref: '#/components/schemas/MemberState' }
        stateSinceWallMs: { type: number }
        suspectedBy: { type: array, items: { type: string } }
        status: { $ref: '#/components/schemas/PeerStatus' }
        latency: { anyOf: [{ $ref: '#/components/schemas/LatencySummary' }, { type: 'null' }] }
        load: { anyOf: [{ $ref: '#/components/schemas/AgedLoad' }, { type: 'null' }] }
        nameConflict: { type: boolean }
        denied: { type: boolean }
        probationUntilWallMs: { type: [number, 'null'] }
        probationReason: { type: string }
        mayHang: { type: boolean }
        sharedBy: { type: array, items: { type: string } }
        flapping: { type: boolean }
        removedBy: { type: [string, 'null'] }
        path: { type: [string, 'null'] }
    StatementGroup:
      description: Recent queries that differ only in values, comments, spacing and case.
      type: object
      required: [shape, lastSql, count, fromPeers, forwarded, failed, totalMs, longestMs]
      properties:
        shape:
          type: string
          description: The statement with `?` for its values; empty when texts are not kept.
        lastSql: { type: string, description: Text of the latest query. }
        count: { type: integer }
        fromPeers: { type: integer, description: Queries that peers forwarded to this node. }
        forwarded: { type: integer, description: Queries of its clients that this node forwarded. }
        failed: { type: integer }
        totalMs: { type: number }
        longestMs: { type: number }
      additionalProperties: false
    Database:
      type: object
      required: [name, path, copies]
      properties:
        name: { type: string }
        path: { type: [string, 'null'] }
        copies:
          type: array
          items:
            type: object
            required: [peerId, node, isLocal, role, engine, ready]
            properties:
              {
                peerId: { type: string },
                node: { type: string },
                isLocal: { type: boolean },
                role: { type: string },
                isReadOnly:
                  { type: boolean, description: A folder or file that follows no primary. },
                engine: { type: string },
                ready: { type: boolean },
                lagMs: { type: number, description: Absent for a primary and if unknown. },
                mayCancelReads: { const: true, description: A replica that may cancel long reads. },
                otherSettings:
                  {
                    type: array,
                    items: { type: string },
                    description: Settings for which reads avoid the replica.,
                  },
                isListed: { const: true, description: A server of a URL with `servers=all`. },
                beside: { $ref: '#/components/schemas/PeerBeside' },
              }
        peersBesideServers:
          description:
            PeerIds of the members that `copies` leaves out, because their server is a listed one.
          type: array
          items: { type: string }
        differences:
          description: Tables that are not the same on all nodes, at most 20.
          type: array
          items:
            type: object
            required: [database, table, contents, sinceWallMs, summary]
            properties:
              database: { type: string }
              table: { type: string }
              contents:
                type: array
                items:
                  type: object
                  required: [digest, isMissing, nodes]
                  properties:
                    digest: { type: [string, 'null'] }
                    isMissing: { type: boolean }
                    nodes: { type: array, items: { type: string } }
              sinceWallMs: { type: number }
              summary: { type: string }
    PeerBeside:
      description: The peer beside a listed server, which reports the load of its host.
      type: object
      required: [name, peerId]
      properties: { name: { type: string }, peerId: { type: string } }
    Reads:
      description:
        The recent reads of this node's clients; absent without any. Each ratio is a share of
        `total`, the largest first.
      type: object
      required: [windowMs, total, servers, stays]
      properties:
        windowMs: { type: number }
        total: { type: integer }
        servers:
          type: array
          items:
            type: object
            required: [name, peerId, reads, ratio]
            properties:
              name: { type: string }
              peerId: { type: string }
              reads: { type: integer }
              ratio: { type: number }
        shortThroughPeers:
          type: integer
          description: Short reads of PostgreSQL clients that reached their server through a peer.
        questionMs:
          type: number
          description: Present if reads have waited this long for the position of a far primary.
        stays:
          description: Why reads ran at the primary or at the local copy.
          type: array
          items:
            type: object
            required: [code, reason, nextStep, reads, ratio]
            properties:
              code: { type: string }
              reason: { type: string }
              nextStep: { type: string }
              reads: { type: integer }
              ratio: { type: number }
    NodeRow:
      type: object
      required:
        [
          name,
          peerId,
          type,
          state,
          status,
          statusReason,
          role,
          lagMs,
          cpuPercent,
          memoryPercent,
          inFlight,
          overloaded,
          drill,
          latencyMs,
          lastCheckWallMs,
          timedOut,
        ]
      properties:
        name: { type: string }
        peerId: { type: string }
        type: { enum: [local, remote] }
        mayCancelReads: { const: true, description: A replica that may cancel long reads. }
        isListed:
          description:
            A server of a URL with `servers=all`. `name` and `peerId` are its `host:port`.
          const: true
        beside: { $ref: '#/components/schemas/PeerBeside' }
        database: { type: string, description: Only for a listed server. }
        ready: { type: boolean, description: Only for a listed server. }
        nextStep: { type: [string, 'null'], description: Only for a listed server. }
        state: { $ref: '#/components/schemas/MemberState' }
        status: { $ref: '#/components/schemas/PeerStatus' }
        statusReason: { type: [string, 'null'] }
        role: { type: string }
        lagMs: { type: [number, 'null'] }
        cpuPercent: { type: [number, 'null'] }
        memoryPercent: { type: [number, 'null'] }
        inFlight: { type: [integer, 'null'] }
        overloaded: { type: boolean }
        drill: { type: boolean }
        latencyMs: { type: [number, 'null'] }
        lastCheckWallMs: { type: [number, 'null'] }
        timedOut: { type: boolean, description: The last check got no answer. }
        expected:
          description: The mean CPU of the next 30 minutes. Absent without a trusted forecast.
          type: object
          required: [cpuPercent, lowPercent, highPercent, overloaded]
          properties:
            cpuPercent: { type: integer }
            lowPercent: { type: integer }
            highPercent: { type: integer }
            overloaded: { type: boolean, description: The node expects an overload. }
        replication: { $ref: '#/components/schemas/Replication' }
        notes:
          description: Sentences about takeover and unmerged files. Absent without any.
          type: array
          items: { type: string }
    Nodes:
      type: object
      required: [database, pingIntervalMs, thresholds, nodes]
      properties:
        database: { type: string }
        pingIntervalMs: { type: number }
        thresholds: { type: object, required: [cpuPercent, memoryPercent, latencyMs] }
        reads: { $ref: '#/components/schemas/Reads' }
        statements:
          description: The shapes that have cost a PostgreSQL primary most.
          type: array
          items:
            type: object
            required: [database, shape, calls, totalMs, primaryMs, replicaRatio, stay]
        nodes:
          type: array
          items: { $ref: '#/components/schemas/NodeRow' }
    Replication:
      description: A source or a follower. Absent for other copies, and if its node does not answer.
      type: object
      required:
        [
          part,
          activity,
          identity,
          epoch,
          sequence,
          lagMs,
          progress,
          sentBytes,
          receivedBytes,
          diskBytes,
          problem,
        ]
      properties:
        part: { enum: [source, follower] }
        activity:
          { enum: [serving, unused, checking, fetching, following, stuck, refusing, mending] }
        identity: { type: [string, 'null'] }
        epoch: { type: [integer, 'null'] }
        sequence: { type: [integer, 'null'] }
        lagMs: { type: [number, 'null'] }
        progress:
          description: Null unless a state is being put together.
          type: [object, 'null']
          required: [doneBytes, totalBytes]
          properties: { doneBytes: { type: integer }, totalBytes: { type: integer } }
        sentBytes: { type: integer }
        receivedBytes: { type: integer }
        diskBytes: { type: [integer, 'null'] }
        problem:
          type: [object, 'null']
          required: [reason, nextStep]
          properties: { reason: { type: string }, nextStep: { type: string } }
        takeover:
          description: Absent unless the primary has the setting failover=auto or sync=1.
          type: object
          required: [failover, sync, withoutFollower, synchronousFollower, refusal, obstacle]
          properties:
            failover: { enum: [auto, manual] }
            sync: { enum: [0, 1] }
            withoutFollower: { enum: [continue, block] }
            synchronousFollower: { type: [string, 'null'] }
            refusal: { type: [string, 'null'], description: Why the settings are not in force. }
            obstacle: { type: [string, 'null'], description: Why nobody would take over now. }
        unmerged:
          description: Files with commits that a takeover has left behind. Absent without any.
          type: array
          items: { type: string }
    PeerLatencies:
      type: object
      required: [peers]
      properties:
        peers:
          type: array
          items:
            type: object
            required: [peerId, name, latency, traffic]
            properties:
              peerId: { type: string }
              name: { type: string }
              latency:
                { anyOf: [{ $ref: '#/components/schemas/LatencySummary' }, { type: 'null' }] }
              traffic: { anyOf: [{ $ref: '#/components/schemas/Traffic' }, { type: 'null' }] }
            additionalProperties: false
      additionalProperties: false
    Latency:
      type: object
      required: [database, hours, sinceWallMs, thresholdMs, pointMs, nodes]
      properties:
        database: { type: string }
        hours: { type: number }
        sinceWallMs: { type: number }
        thresholdMs: { type: number }
        pointMs: { type: number }
        nodes:
          type: array
          items:
            type: object
            required:
              [
                name,
                peerId,
                state,
                status,
                statusReason,
                role,
                currentMs,
                currentAtWallMs,
                roundTrips,
                points,
                firstBytes,
                traffic,
                quality,
              ]
    QueryRecord:
      type: object
      required:
        [
          id,
          startedWallMs,
          durationMs,
          firstAnswerMs,
          database,
          sql,
          access,
          priority,
          sentBy,
          decision,
          executedBy,
          latencyMs,
          reason,
          strategy,
          failedAttempts,
          decisionUs,
          rows,
          engineMs,
          outcome,
          code,
          traceId,
          isSlow,
        ]
      properties:
        id: { type: integer }
        startedWallMs: { type: number }
        durationMs: { type: number }
        firstAnswerMs: { type: [number, 'null'] }
        database: { type: string }
        sql: { type: string }
        access: { enum: [read, write, unknown] }
        priority: { enum: [critical, high, normal, low] }
        sentBy:
          {
            type: [string, 'null'],
            description: The peer that sent it; null for a client of this node.,
          }
        decision: { enum: [local, forward, local-overloaded, refused, failed] }
        executedBy: { anyOf: [{ $ref: '#/components/schemas/NamedPeer' }, { type: 'null' }] }
        latencyMs: { type: [number, 'null'] }
        reason: { type: string }
        strategy: { type: string }
        failedAttempts: { type: array, items: { $ref: '#/components/schemas/FailedAttempt' } }
        decisionUs: { type: [number, 'null'] }
        rows: { type: integer }
        engineMs: { type: [number, 'null'] }
        outcome: { enum: [ok, error, cancelled] }
        isInternal:
          type: boolean
          description: The node made the query for itself, such as a look-up of columns.
        isDeclined:
          type: boolean
          description: The error is a refusal to start the query of a peer, which may try elsewhere.
        code: { type: [string, 'null'] }
        traceId: { type: [string, 'null'] }
        client:
          { type: string, description: Name of the client's token or user; absent without one. }
        credential:
          {
            type: string,
            enum: [user, token],
            description: What has proved that name; absent for a client that needed nothing.,
          }
        application:
          { type: string, description: What the program calls itself; absent if it does not. }
        isSlow:
          {
            type: boolean,
            description: 'The client waited longer, or got more rows, than `slowQueries` allows.',
          }
    SlowQuery:
      allOf:
        - { $ref: '#/components/schemas/QueryRecord' }
        - type: object
          required: [plan, planProblem]
          properties:
            plan: { type: [string, 'null'], description: The output of EXPLAIN. }
            planProblem: { type: [string, 'null'], description: Why there is no plan. }
    MeshSettings:
      type: object
      required: [node, version, isConfirmed, settings, members]
      properties:
        node: { type: string, description: Name of the answering node. }
        version:
          { type: integer, description: Of the last change that the node has; 0 without settings. }
        isConfirmed:
          {
            type: boolean,
            description: False while the node only has the settings of its last run.,
          }
        settings: { type: array, items: { $ref: '#/components/schemas/MeshSetting' } }
        members:
          type: array
          description: The other members; empty unless `mesh` is 1.
          items:
            type: object
            required: [peerId, name, isUp, version, problem]
            properties:
              peerId: { type: string }
              name: { type: string }
              isUp: { type: boolean }
              version: { type: [integer, 'null'], description: Null without an answer. }
              problem: { type: [string, 'null'], description: Why the member did not answer. }
    MeshSetting:
      type: object
      required: [key, value, version, changedWallMs, changedBy, changedAt, exceptions]
      properties:
        key: { type: string }
        value: { type: string, description: As a flag takes it. }
        version: { type: integer }
        changedWallMs: { type: number }
        changedBy: { type: string, description: The operator's account; empty if unknown. }
        changedAt: { type: string, description: Name of the node where it was changed. }
        exceptions:
          type: array
          description: >-
            Nodes where the setting does not apply as agreed, and why. Without `mesh`, only the
            answering node.
          items:
            type: object
            required: [peerId, node, kind, reason, nextStep]
            properties:
              peerId: { type: string }
              node: { type: string }
              kind: { enum: [behind, overridden, restart, failed] }
              reason: { type: string }
              nextStep: { type: [string, 'null'] }
    Alert:
      type: object
      required:
        [
          rule,
          severity,
          subject,
          node,
          isDrill,
          state,
          value,
          threshold,
          unit,
          summary,
          sinceWallMs,
          firedAtWallMs,
          resolvedAtWallMs,
        ]
      properties:
        rule: { type: string }
        severity: { enum: [warning, critical] }
        subject: { type: string }
        node: { type: [string, 'null'], description: Member to look at first. }
        isDrill: { type: boolean, description: Only a fire drill causes it; nobody is paged. }
        state: { enum: [pending, firing, resolved] }
        value: { type: [number, 'null'] }
        threshold: { type: [number, 'null'] }
        unit: { type: string }
        summary: { type: string }
        sinceWallMs: { type: number }
        firedAtWallMs: { type: [number, 'null'] }
        resolvedAtWallMs: { type: [number, 'null'] }
    Event:
      type: object
      description:
        An event about a member (with `record`), a partition, the quorum, a name or routing; `type`
        says them apart.
      required: [type, atWallMs, reason]
      properties: { type: { type: string }, atWallMs: { type: number }, reason: { type: string } }
    Rates:
      type: object
      description: Of queries that clients sent to this node, over the last 10 s.
      required: [queriesPerSecond, forwardedPerSecond, failedPerSecond]
      properties:
        {
          queriesPerSecond: { type: number },
          forwardedPerSecond: { type: number },
          failedPerSecond: { type: number },
          replicaPercent:
            {
              type: [number, 'null'],
              description: The share of the reads of the last 15 to 30 s at replicas.,
            },
          stay: { type: object, description: The main reason of the other reads. },
        }
      additionalProperties: false
    History:
      type: object
      required: [metric, unit, fromWallMs, stepMs, lines, problem]
      properties:
        metric: { enum: [latency, cpu, queries, replica-reads] }
        unit: { enum: [ms, percent, per second] }
        fromWallMs: { type: integer, description: Start of the first step. }
        stepMs: { type: integer }
        lines:
          type: array
          items:
            type: object
            required: [name, peerId, values, peaks]
            properties:
              name: { type: string }
              peerId: { type: [string, 'null'], description: Null for a line of no single member. }
              values:
                type: array
                description: Mean of each step; null where nothing was recorded.
                items: { type: [number, 'null'] }
              peaks:
                type: array
                description: Highest value of each step.
                items: { type: [number, 'null'] }
            additionalProperties: false
        problem:
          type: [string, 'null']
          description: Why there are no lines; null if the node keeps history on disk.
      additionalProperties: false
    LiveHistory:
      type: object
      required: [stepMs, points]
      properties:
        stepMs: { type: integer, description: 'Between two points, at the least.' }
        points:
          type: array
          description: The oldest first.
          maxItems: 90
          items:
            type: object
            required: [atWallMs, cpuPercent, memoryPercent, rates]
            properties:
              {
                atWallMs: { type: number },
                cpuPercent: { type: number },
                memoryPercent: { type: number },
                rates: { $ref: '#/components/schemas/Rates' },
              }
            additionalProperties: false
      additionalProperties: false
    AvoidedCopies:
      description:
        The copies that this node's reads have left for more than a moment; absent without any.
      type: array
      items:
        type: object
        required: [database, peerId, name, code, reason, nextStep, sinceWallMs]
        properties:
          database: { type: string }
          peerId: { type: string, description: For a listed server its address. }
          name: { type: string }
          code: { type: string, description: Such as `slow` or `damaged`. More may be added. }
          reason: { type: string, description: Continues a sentence whose subject is the copy. }
          nextStep: { type: string }
          sinceWallMs: { type: number }
    LiveState:
      type: object
      required: [atWallMs, from, members, distances, rates, alerts, partition, hasQuorum]
      properties:
        atWallMs: { type: number }
        from: { type: string }
        members:
          type: array
          items:
            type: object
            required:
              [
                peerId,
                name,
                isLocal,
                state,
                stateSinceWallMs,
                status,
                latencyMs,
                cpuPercent,
                memoryPercent,
                inFlight,
                overloaded,
                isDrill,
                place,
                databases,
              ]
            properties:
              peerId: { type: string }
              name: { type: string }
              isLocal: { type: boolean }
              state: { $ref: '#/components/schemas/MemberState' }
              stateSinceWallMs: { type: integer }
              status: { $ref: '#/components/schemas/PeerStatus' }
              latencyMs: { type: [number, 'null'] }
              cpuPercent: { type: [number, 'null'] }
              memoryPercent: { type: [number, 'null'] }
              inFlight: { type: [integer, 'null'] }
              overloaded: { type: boolean }
              isDrill: { type: boolean, description: The load is that of a fire drill. }
              place: { type: string, description: datacenter/rack }
              vote:
                type: string
                enum: [leader, voter]
                description: Its part in the coordination group; absent for all that only ask.
              databases:
                {
                  type: array,
                  items:
                    {
                      type: object,
                      required: [name, role],
                      properties:
                        {
                          name: { type: string },
                          role: { type: string },
                          isReadOnly:
                            {
                              type: boolean,
                              description: A folder or file that follows no primary.,
                            },
                          differsFrom:
                            {
                              type: array,
                              items: { type: string },
                              description: Nodes whose copies differ from this one.,
                            },
                        },
                      additionalProperties: false,
                    },
                }
            additionalProperties: false
        distances:
          type: array
          description:
            Measured from this node, and estimated from each member to its four nearest; each pair
            once.
          items:
            type: object
            required: [from, to, rttMs, isMeasured]
            properties:
              {
                from: { type: string },
                to: { type: string },
                rttMs: { type: number },
                isMeasured: { type: boolean },
              }
            additionalProperties: false
        rates: { $ref: '#/components/schemas/Rates' }
        alerts: { type: array, items: { $ref: '#/components/schemas/Alert' } }
        partition:
          {
            anyOf:
              [
                {
                  type: object,
                  required: [reachable, away, sinceWallMs],
                  properties:
                    {
                      reachable: { type: integer },
                      away: { type: integer },
                      sinceWallMs: { type: integer },
                    },
                  additionalProperties: false,
                },
                { type: 'null' },
              ],
          }
        restart:
          type: object
          description: Present while nodes restart one after the other.
          required: [node, restarted, nodes, startedWallMs]
          properties:
            node: { type: [string, 'null'] }
            restarted: { type: integer }
            nodes: { type: integer }
            startedWallMs: { type: number }
          additionalProperties: false
        servers:
          description: Listed PostgreSQL servers that no member stands for.
          type: array
          items: { type: object, required: [name, state, status, latencyMs, inFlight, databases] }
        avoidedCopies: { $ref: '#/components/schemas/AvoidedCopies' }
        hasQuorum: { type: boolean }
        postgres:
          {
            type: string,
            description: Address of this node for PostgreSQL clients; absent without them.,
          }
      additionalProperties: false
