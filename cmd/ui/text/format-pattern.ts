/**
 * Makes a log pattern (a template for similar lines, with `<_>` as the wildcard) easier to read by
 * putting its message first and leaving out its timestamp. For example,
 * `{"time":"<_>","took":<_>,"msg":"paid"}` becomes `paid took=<_>`. The result is for display only,
 * because a pattern filter must match the whole line.
 */
import { layoutLine, stripPatternTimestamp } from "../../../core/analysis/logfile/line-layout.ts";
import { TIME_FIELDS } from "../../../core/analysis/logfile/time-fields.ts";

/** A wildcard in the place of a JSON number, which must be quoted to parse. */
const BARE_WILDCARD = /(?<=": ?)<_>(?=[,}])/g;

export function formatPattern(pattern: string): string {
  const text = stripPatternTimestamp(pattern);
  const { message, fields, blocks } = layoutLine(text.replace(BARE_WILDCARD, '"<_>"'));
  if (fields.length === 0 && !text.startsWith("{")) return text;
  const pairs = [...fields, ...blocks]
    .filter(([name]) => !TIME_FIELDS.has(name.toLowerCase()))
    .map(([name, value]) => `${name}=${value}`);
  return [message, ...pairs].join(" ").trim() || text;
}
