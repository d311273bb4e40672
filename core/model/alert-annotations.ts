/** The annotations of an alerting rule that lokits interprets. The web UI writes all three. */

export const LINES_ANNOTATION = "lokits_sample_lines";
export const WEB_UI_ANNOTATION = "lokits_url";
/** The search from which the rule was made. */
export const SEARCH_ANNOTATION = "lokits_search";

const ESCAPED_BRACE = '{{"{"}}';

/** Returns a template that expands to the text. */
export function toLiteralTemplate(text: string): string {
  return text.includes("{{") ? text.replaceAll("{", ESCAPED_BRACE) : text;
}

export function fromLiteralTemplate(template: string): string {
  return template.replaceAll(ESCAPED_BRACE, "{");
}
