/**
 * Parses a syslog message in either of the two standard formats:
 *
 *   RFC 5424   <165>1 2003-10-11T22:14:15.003Z host app 4711 ID47 [origin ip="10.0.0.1"] text
 *   RFC 3164   <34>Oct 11 22:14:15 host app[4711]: text
 */
import { parseRfc3339 } from "../../lib/go/rfc3339.ts";
import type { Label } from "../../model/labels.ts";
import { sanitizeLabelName } from "../target.ts";

export interface SyslogMessage {
  /** The `__syslog_message_…` labels of the fields that are present. */
  readonly labels: readonly Label[];
  /** The RFC 5424 structured data, as `__syslog_message_sd_<element>_<parameter>` labels. */
  readonly data: readonly Label[];
  readonly time: bigint | undefined;
  readonly text: string;
}

const SEVERITIES = "emergency alert critical error warning notice informational debug".split(" ");
const FACILITIES =
  "kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp security console cron local0 local1 local2 local3 local4 local5 local6 local7".split(
    " ",
  );
const FIELDS = ["severity", "facility", "hostname", "app_name", "proc_id", "msg_id"].map(
  (name) => `__syslog_message_${name}`,
);

/** The priority, such as `<34>`, is the index of the facility times 8 plus that of the severity. */
const MAX_PRIORITY = 191;
const USER_NOTICE = 13;

/** Captures the timestamp, host, application, process ID and message ID. */
const RFC5424_HEADER = /^1 (\S+) (\S+) (\S+) (\S+) (\S+) /;
/** Matches `Oct 11 22:14:15`, with an optional fraction, or an RFC 3339 timestamp. */
const RFC3164_TIME = /^([A-Z][a-z]{2} [ \d]?\d \d\d:\d\d:\d\d(?:\.\d+)?|\d{4}-\d\d-\d\dT\S+) /;
/**
 * Matches `host app[pid]: `, where each part is optional. The trailing colon distinguishes the
 * application tag from the host.
 */
const RFC3164_HEADER = /^(?:(\S*[^\s:]) )?(?:([^\s:[]{1,48})(?:\[([^\s\]]{1,128})\])?: ?)?/;

/**
 * Returns undefined unless the text starts with a priority. `parseRfc3164Time` parses `Oct 11
 * 22:14:15`, which has no year or zone.
 */
export function parseSyslog(
  message: string,
  parseRfc3164Time: (text: string) => bigint | undefined,
): SyslogMessage | undefined {
  const [priorityPrefix, number] = /^<(\d{1,3})>/.exec(message) ?? [];
  const priority = Number(number);
  if (priorityPrefix === undefined || priority > MAX_PRIORITY) return undefined;

  const rest = message.slice(priorityPrefix.length);
  const head = RFC5424_HEADER.exec(rest);
  const body = head === null ? undefined : parseStructuredData(rest, head[0].length);
  if (head !== null && body !== undefined)
    return { labels: buildLabels(priority, head.slice(2)), time: parseRfc3339(head[1]!), ...body };
  const [timePrefix, stamp = ""] = RFC3164_TIME.exec(rest) ?? [];
  // Without a timestamp, everything is message text (RFC 3164 §4.3.2).
  if (timePrefix === undefined)
    return { labels: buildLabels(priority, []), data: [], time: undefined, text: rest };
  const [tagPrefix, ...names] = RFC3164_HEADER.exec(rest.slice(timePrefix.length))!;
  const time = parseRfc3339(stamp) ?? parseRfc3164Time(stamp);
  return {
    labels: buildLabels(priority, names),
    data: [],
    time,
    text: rest.slice(timePrefix.length + tagPrefix.length),
  };
}

/**
 * Makes a message of text without a priority. After another message on its connection, it is the
 * rest of that message. Otherwise it gets the priority that RFC 3164 §4.3.3 asks of a relay, and the
 * sender's address as its host.
 */
export function wrapPlainText(
  text: string,
  address: string,
  previous: SyslogMessage | undefined,
): SyslogMessage {
  const first = { labels: buildLabels(USER_NOTICE, [address]), data: [], time: undefined };
  return { ...(previous ?? first), text };
}

/** `headerValues` are the host, application, process ID and message ID. "-" marks an absent one. */
function buildLabels(priority: number, headerValues: readonly (string | undefined)[]): Label[] {
  const severity = SEVERITIES[priority % 8];
  const facility = FACILITIES[Math.floor(priority / 8)];
  return [severity, facility, ...headerValues].flatMap((value, index): Label[] =>
    value === undefined || value === "-" ? [] : [[FIELDS[index]!, value]],
  );
}

/** In `[origin ip="10.0.0.1"]`, these match the opening `[origin` and the parameter after it. */
const ELEMENT = /\[([^\s=\]"]+)/y;
const PARAMETER = / ([^\s=\]"]+)="((?:[^"\\]|\\[\s\S])*)"/y;

/** Parses the structured data at an offset, and returns it with the message text that follows. */
function parseStructuredData(
  text: string,
  offset: number,
): { data: Label[]; text: string } | undefined {
  const data: Label[] = [];
  const consume = (pattern: RegExp) => {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    if (match !== null) offset = pattern.lastIndex;
    return match;
  };
  // A dash means that there is no structured data.
  if (text[offset] === "-") offset++;
  else {
    for (let element = consume(ELEMENT); element !== null; element = consume(ELEMENT)) {
      for (let pair = consume(PARAMETER); pair !== null; pair = consume(PARAMETER)) {
        const name = sanitizeLabelName(`__syslog_message_sd_${element[1]}_${pair[1]}`);
        data.push([name, pair[2]!.replace(/\\(["\\\]])/g, "$1")]);
      }
      if (text[offset++] !== "]") return undefined;
    }
  }
  if (offset < text.length && text[offset] !== " ") return undefined;
  const hasByteOrderMark = text[offset + 1] === "\ufeff";
  return { data, text: text.slice(hasByteOrderMark ? offset + 2 : offset + 1) };
}
