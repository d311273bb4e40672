/** Makes a query select the lines that a delete request with the same text removes. */

const STRING_OR_COMMENT = /#.*|([=!]~\s*)?("(?:[^"\\]|\\.)*"|`[^`]*`)/g;
const REGEX_STRUCTURE = /\(\?[a-zA-Z-]*[:)]|[()|]/g;

/**
 * In a delete request, an empty regular expression matches only an empty label. `^` means that in a
 * query too, and changes neither a selector nor a line filter.
 */
export function toPreviewQuery(query: string): string {
  return query.replace(STRING_OR_COMMENT, (token, operator?: string, quoted = "") =>
    operator && quoted.replace(REGEX_STRUCTURE, "").length === 2 ? `${operator}"^"` : token,
  );
}
