/** `<app="x">` stands for `{app="x"}`, for shells in which braces are awkward. */
const STRING = String.raw`"(?:\\.|[^"\\])*"|${"`[^`]*`"}`;
const MATCHER = String.raw`\s*[a-zA-Z_]\w*\s*(?:=~|!~|!=|=)\s*(?:${STRING})\s*`;
/** Strings are matched too, so that nothing inside them is taken for a selector. */
const SELECTOR = new RegExp(
  String.raw`${STRING}|(?<=^\s*|[(,]\s*)<(${MATCHER}(?:,${MATCHER})*|\s*)>`,
  "g",
);

export function expandAngleSelectors(query: string): string {
  return query.replace(SELECTOR, (all, matchers?: string) =>
    matchers === undefined ? all : `{${matchers}}`,
  );
}
