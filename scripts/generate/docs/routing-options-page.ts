/** docs/ROUTING-OPTIONS.md: the options under `routing`, by group. */
import { ROUTING_GROUPS, ROUTING_OPTION_TABLE } from '../../../src/queries/routing/options.ts'
import { code, notice, table } from './markdown.ts'

export function routingOptionsPage(): string {
  return `${notice}
# Tuning of routing

**Most meshes need none of these options.** The thresholds of an overload and the strategy are in [OPTIONS.md](OPTIONS.md). Change an option here only
when \`rdb db:explain-route\` shows a decision that you want to change. [Where queries run](guides/routing.md) explains those decisions.

Set them under \`routing\` in the configuration file, or in \`createNode\`. They have no flags and no environment variables.

\`\`\`yaml
# Spread reads over all copies that are at most 5 ms further away than the nearest.
routing:
  choice:
    tie: 5ms
\`\`\`

${(Object.keys(ROUTING_GROUPS) as Array<keyof typeof ROUTING_GROUPS>).map(routingGroup).join('\n\n')}

## Rules between options

A default gives way to the values that you set, so only two of your own can conflict.

- At least one weight of \`routing.adaptive\` must be above 0.
- \`routing.outliers.ejectionMax\` must not be below \`routing.outliers.baseEjection\`.
- \`routing.feedback.brokenPenalty\` must not be below \`routing.feedback.prior\`.
- \`routing.twoHop.leaveGainRatio\` must not exceed \`routing.twoHop.enterGainRatio\`.
- \`routing.gate.limitMin\` must not exceed \`routing.gate.limitInitial\`, and that must not exceed \`inFlightMax\`.
- \`hotspotRate\` over \`routing.hotspots.window\` must be at least one query.
`
}

function routingGroup(group: keyof typeof ROUTING_GROUPS): string {
  const rows = ROUTING_OPTION_TABLE.filter((option) => option.group === group).map(
    ({ key, form, default: standard, help }) => [code(key), form.allowed, code(standard), help],
  )
  return `## ${group}\n\n${ROUTING_GROUPS[group].what}\n\n${table(['Key', 'Takes', 'Default', 'What it does, and when to set it'], rows)}`
}
