/** The stages that extract the fields of a line, also those of access logs and with non-ASCII names. */
import { quote } from "../../lib/go/quote.ts";
import { escapeRegex } from "../../lib/text/escape-regex.ts";
import { NOISE_LABEL } from "../syntax/ast-stages.ts";

/** Follows `| json`, and reads the lines that are not JSON. */
export const LOGFMT_STAGE = `| logfmt | drop ${NOISE_LABEL}`;

/** The date and a request such as `"-"`. The month is the only word that such a line must have. */
const ANY_REQUEST = String.raw`(?:Jan/|Feb/|Mar/|Apr/|Jun/|May/|Jul/|Aug/|Sep/|Oct/|Nov/|Dec/)[\d: +-]+\] "+[^"]*"+`;

/** The temporary label for the duration in PostgreSQL's log, which has a space before its unit. */
export const POSTGRES_DURATION_MS = "_duration_ms";

/**
 * The patterns for the fields of plain text, most of them of access logs. A quoted request line is common to nginx, Apache,
 * Envoy, Traefik, HAProxy and AWS load balancers; the last two write the status before it. Every
 * alternative has a literal by which the index rules out other lines.
 */
export const ACCESS_LOG_PATTERNS: ReadonlyMap<string, readonly string[]> = new Map([
  [
    "status",
    [
      String.raw`(?:HTTP/[\d.]+\\?"+|${ANY_REQUEST}|\[GIN\][^|]+\|\S*|Z app/\S+(?: \S+){5}|haproxy\[.*?\d/\+?\d+) (?P<status>\d{3})\b`,
    ],
  ],
  [
    "method",
    [String.raw`"(?P<method>[A-Z]+) \S+ HTTP/`, String.raw`\[GIN\].*\|\S* (?P<method>[A-Z]+) `],
  ],
  [
    "path",
    [
      String.raw`"[A-Z]+ (?:\w+://[^/ ]+)?(?P<path>[^ ?]+)\S* HTTP/`,
      String.raw`\[GIN\][^"]+"(?P<path>[^"?]+)`,
    ],
  ],
  [POSTGRES_DURATION_MS, [String.raw`:  duration: (?P<${POSTGRES_DURATION_MS}>\d+\.\d+) ms`]],
]);

/** Parsers turn each such character into `_`, so names of equal length would be confused. */
export function isNonAsciiName(name: string): boolean {
  return /[^ -~]/.test(name);
}

/** Returns stages that copy the JSON or logfmt field `name` to `label`, and the labels they set. */
export function printNamedField(name: string, label: string) {
  const path = name
    .split(".")
    .map((key) => `[${JSON.stringify(key)}]`)
    .join("");
  const pair = String.raw`(?:^|\s)${escapeRegex(name)}=(?:"(?P<${label}q>[^"]*)|(?P<${label}b>\S*))`;
  const labels = [label, `${label}q`, `${label}b`];
  const stages = [
    `| json ${label}=${quote(path)}`,
    `| regexp ${quote(pair)}`,
    `| label_format ${label}="{{or .${labels.join(" .")}}}"`,
  ];
  return { stages, labels };
}

/** Uses backticks where they avoid doubled backslashes. */
export function quoteRegex(regex: string): string {
  return regex.includes("\\") && !/[`\p{C}]/u.test(regex) ? `\`${regex}\`` : quote(regex);
}
