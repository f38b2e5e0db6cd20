/** DuckDB's functions, by their effect on text. Any other passes its text on. */

const oneOf = (...patterns: readonly string[]): RegExp =>
  new RegExp(`^(?:${patterns.join('|')})$`, 's')

/** Functions that compare the values of their arguments. */
export const ORDERS = oneOf(
  '(?:list_)?(?:min|max|median)|greatest|least|.*quantile.*|[<>]=?',
  '.*_sort|.*grade_up|.*sort_key',
)
/** Functions that compare their second argument, and return their first. */
export const ORDERS_BY_SECOND = oneOf('arg_?(?:min|max).*|(?:min|max)_by')
/** Functions whose second argument names an aggregate. */
export const CALLS_AGGREGATE = oneOf('(?:list_|array_)?aggr(?:egate)?')
/** Functions that return a number, a time, a truth value, or text with an order of its own. */
export const DROPS_TEXT = oneOf(
  '(?:try_)?str[pf]time|date_?(?:diff|sub|trunc|part)|make_.*|parse_formatted_bytes|[-+*/%]',
  '.*count.*|sum|avg|entropy|.*len|.*length.*|cardinality|.*_unique|hash|md5.*|sha\\d+|lpad|typeof',
  '.*position|.*indexof|instr|strpos|ascii|ord|unicode|.*levenshtein|.*similarity|jaccard|hamming',
  '.*contains|.*_has.*|.*_with|prefix|suffix|regexp_(?:matches|full_match)|.*like_escape|!?~.*|\\^@',
)
/** Functions that return one of their texts, or a list of them, as it is. */
export const KEEPS_TEXT = oneOf(
  '[lr]?trim|unnest|nullif|if|ifnull|any_value|arbitrary|first|last|.*_value|lag|lead|min|max|mode',
  'list|array_agg|array_value|.*_extract.*',
)
/** Functions that return a part of their text, or the same in another case. */
export const TAKES_PART = oneOf('left|right|substr.*|array_slice|split_part|lower|upper|[lu]case')
/** Functions that test their arguments for equality. */
export const MATCHES = oneOf('nullif|(?:list|array)_(?:contains|has.*|position|indexof)|=|<>')
/** Functions that bring equal values of their argument together. */
export const GROUPS = oneOf(
  'mode|histogram|approx_count_distinct|approx_top_k|.*_(?:distinct|unique)',
)
/** Functions that look for their second argument, with the pattern of LIKE that does the same. */
export const SEARCHES: ReadonlyMap<string, string> = new Map([
  ...['~~', '!~~', '~~*', '!~~*', '~~~', 'like_escape', 'ilike_escape'].map(
    (name) => [name, '#'] as const,
  ),
  ...['starts_with', 'prefix', '^@'].map((name) => [name, '#%'] as const),
  ...['ends_with', 'suffix'].map((name) => [name, '%#'] as const),
  ...['contains', 'position', 'instr', 'strpos'].map((name) => [name, '%#%'] as const),
  ['regexp_matches', '%#%'],
  ['regexp_full_match', '#'],
])
/** Types that keep text, or may have it inside. */
export const TEXT_TYPE = /char|^(?:text|string|json|variant|blob|bytea)$/
