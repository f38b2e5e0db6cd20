/** The cases in which printed rows may not come back equal, or may be another program's. */
export const REMARKS = {
  unionMember: {
    kind: 'lost-types',
    finding: 'has values that fit several members of a UNION. Each got the first, and text last.',
    nextStep: 'Print union_tag() beside the value, and build the column with union_value().',
  },
  variant: {
    kind: 'lost-types',
    finding: 'has VARIANT values, which come back with the types of JSON: a date as a text.',
    nextStep: 'Cast the values to one type, and load them through a table with that type.',
  },
  nullRow: {
    kind: 'empty-last-line',
    finding: 'ends with a line without values, which was read as a row of nulls.',
    nextStep: 'Remove the line if it is no row.',
  },
  zeroByte: {
    kind: 'zero-byte',
    finding: 'has zero bytes, which were kept in their texts.',
    nextStep: 'Check that the file is not damaged.',
  },
  emptyEnd: {
    kind: 'line-below-table',
    finding:
      'ends with empty lines, which were left out. If they are nulls, print JSON Lines instead.',
    nextStep: null,
  },
  quotedNull: {
    kind: 'converted',
    finding: 'has lines with only "", which were read as nulls. For empty texts, print JSON Lines.',
    nextStep: null,
  },
  unionNull: {
    kind: 'converted',
    finding: 'has nulls in a UNION, which come back without the name of a member.',
    nextStep: null,
  },
  mapOrder: {
    kind: 'converted',
    finding: 'has maps with whole numbers as keys, which rdb db:query prints in ascending order.',
    nextStep: null,
  },
  jsonScalar: {
    kind: 'converted',
    finding: 'has strings that were read as the JSON in them: "7" as the number 7.',
    nextStep: null,
  },
  formula: {
    kind: 'escaped-formulas',
    finding:
      "has texts such as '=1, which keep an apostrophe that --escape-formulas may have added.",
    nextStep: null,
  },
} as const

/** A remark with a next step is a doubt, which fails the import. The others are notices. */
export type Remark = keyof typeof REMARKS
