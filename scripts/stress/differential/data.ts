/**
 * Generates seeded logs for the differential test. Most lines are regular enough to be indexed.
 * Some have quirks, such as odd escapes or duplicate keys, that are likely to expose index bugs.
 */
import { Random } from "../../../core/sim/random.ts";

export type StringMap = Readonly<Record<string, string>>;
export type Format = "json" | "logfmt" | "access" | "packed" | "text" | "docker" | "cri";

export interface Entry {
  readonly time: bigint;
  /** May contain the characters of `INVALID_BYTES`. */
  readonly line: string;
  readonly metadata: StringMap;
  readonly format: Format;
  /**
   * The fields from which the line was generated. They guide the query generator and are not
   * expected results.
   */
  readonly fields: StringMap;
}

export interface Stream {
  readonly labels: StringMap;
  readonly entries: readonly Entry[];
}

/** A delete request for one stream. `start` and `end` are inclusive Unix nanoseconds. */
export interface Deletion {
  readonly pod: string;
  /** Only lines that contain this text are deleted. An empty string matches every line. */
  readonly contains: string;
  readonly start: bigint;
  readonly end: bigint;
}

export interface Dataset {
  readonly streams: readonly Stream[];
  readonly deletions: readonly Deletion[];
}

export const SECOND = 1_000_000_000n;
/** The data crosses midnight, so it spans two index tables. */
export const START = BigInt(Date.parse("2024-03-05T22:30:00Z") / 1000) * SECOND;
export const SPAN_SECONDS = 3 * 3600;
/**
 * JavaScript strings cannot hold invalid UTF-8, so these private-use characters stand for the
 * invalid bytes that are sent.
 */
export const INVALID_BYTES: Readonly<Record<string, number>> = { "\uf8ff": 0xff, "\uf8c3": 0xc3 };

export const WORDS =
  "error ERROR Error warn fail failed fatal timeout panic exception ok kelvin session disk retry cache".split(
    " ",
  );
/** The Kelvin sign and the long s fold to ASCII letters. */
const NON_ASCII = [
  "\u212aelvin",
  "\u017fe\u017f\u017fion",
  "di\u017f\u212a",
  "o\u212a",
  "Straße",
  "STRAẞE",
  "İstanbul",
  "ΣΊΣΥΦΟΣ",
  "σίσυφος",
  "로그",
  "🔥",
  "é",
  "e\u0301",
];
const LEVELS = ["info", "info", "info", "debug", "warn", "error", "ERROR", "fatal"];
const ODD_VALUES = {
  empty: [""],
  backslash: ["C:\\new", "a\\tb", "\\u0041", "end\\"],
  quotes: ['say "hi"', "a=b c", "two\nlines", "tab\there", " padded ", "{}", "\u0000"],
  unicode: NON_ASCII,
  invalid: ["bad\uf8ffbyte", "cut\uf8c3", "real\ufffd"],
  long: ["x".repeat(64), "x".repeat(65), "long".repeat(80)],
};
const ODD_NUMBERS = [
  "-3",
  "+7",
  "007",
  "1e3",
  "1.50",
  "0.0",
  "-0",
  "0x10",
  "1_000",
  "n/a",
  "",
  "12ms",
  " 5",
];
const COLLIDING_METADATA_NAMES = ["level", "ms", "env", "workers", "level_extracted", "id"];
const TEXT_FIELDS = ["level", "method", "user", "path", "msg"];

/**
 * The kinds of irregular line. "collisions" reuses the name of a label or metadata field, and
 * "foreign" is a plain text line in a stream of another format.
 */
const QUIRKS = [
  "quotes",
  "unicode",
  "invalid",
  "long",
  "numbers",
  "missing",
  "duplicates",
  "collisions",
  "syntax",
  "truncated",
  "foreign",
] as const;
type Quirk = (typeof QUIRKS)[number] | keyof typeof ODD_VALUES;

/** Describes a stream to generate. */
interface StreamProfile {
  readonly formats: readonly Format[];
  readonly lines: number;
  readonly quirks: readonly Quirk[];
  readonly fillerWords?: number;
  /** Whether each line has its fields in another order, as when a logger prints a hash map. */
  readonly isShuffled?: boolean;
}

/**
 * Generates the streams and delete requests for a seed, with at most `maxLines` lines per stream.
 */
export function generateData(seed: number, maxLines = Infinity): Dataset {
  const random = new Random(seed);
  const streams: Stream[] = [];
  const addStream = (app: string, profile: StreamProfile) => {
    const labels = {
      app,
      pod: `${app}-${streams.length}`,
      env: random.pick(["prod", "prod", "dev"]),
      workers: random.pick(["2", "8", "0.5", "16"]),
      ...(random.chance(0.15) && { level: random.pick(LEVELS) }),
      ...(random.chance(0.08) && { ms: "40" }),
    };
    const lines = Math.min(profile.lines, maxLines);
    streams.push({ labels, entries: generateEntries(random, { ...profile, lines }) });
  };
  const someQuirks = () => [random.pick(QUIRKS), random.pick(QUIRKS)];
  for (const format of ["json", "logfmt"] as const) {
    const formats = [format];
    addStream(format, { formats, lines: 2500, quirks: [] });
    addStream(format, { formats, lines: 600, quirks: ["empty", "missing"] });
    addStream(format, { formats, lines: 600, quirks: ["backslash"] });
    addStream(format, { formats, lines: 400, quirks: [], isShuffled: true });
    addStream(`odd-${format}`, {
      formats,
      lines: 300,
      quirks: ["numbers", "collisions"],
      isShuffled: true,
    });
    // Give each stream only a few quirks. With many, queries would fall back to scanning and leave
    // the index untested.
    for (const quirk of QUIRKS)
      addStream(`odd-${format}`, {
        formats,
        lines: random.int(100, 450),
        quirks: random.chance(0.7) ? [quirk] : [quirk, ...someQuirks()],
      });
    // Enough bytes to be handed to worker threads.
    addStream("bulk", { formats, lines: 1000, quirks: someQuirks(), fillerWords: 700 });
  }
  for (const format of ["access", "packed", "text", "docker", "cri"] as const) {
    addStream(format, { formats: [format], lines: 600, quirks: [] });
    addStream(format, {
      formats: [format],
      lines: 400,
      quirks: ["unicode", ...someQuirks()],
      isShuffled: true,
    });
  }
  const formats = ["json", "logfmt", "access", "text"] as const;
  for (let count = 0; count < 2; count++)
    addStream("mixed", { formats, lines: 500, quirks: QUIRKS });
  for (let count = 0; count < 120; count++)
    addStream("small", {
      formats: [random.pick(formats)],
      lines: random.int(1, 20),
      quirks: someQuirks(),
    });
  for (const format of formats) addStream("deleted", { formats: [format], lines: 400, quirks: [] });

  // Delete from the four "deleted" streams and from the two small streams before them.
  const deletions = streams.slice(-formats.length - 2).map(({ labels, entries }, index) => {
    const start = (entries[0]!.time / SECOND + BigInt(random.int(0, 1800))) * SECOND;
    const end = start + BigInt(random.int(600, 7200)) * SECOND;
    return {
      pod: labels["pod"]!,
      contains: index % 3 === 0 ? "" : random.pick(["error", "GET", "u1"]),
      start,
      end,
    };
  });
  return { streams, deletions };
}

/** The same data as if the deleted lines had never been written. */
export function applyDeletions({ streams, deletions }: Dataset): Stream[] {
  return streams.map(({ labels, entries }) => {
    const streamDeletions = deletions.filter(({ pod }) => pod === labels["pod"]);
    const isDeleted = ({ time, line }: Entry) =>
      streamDeletions.some(
        ({ start, end, contains }) => time >= start && time <= end && line.includes(contains),
      );
    return { labels, entries: entries.filter((entry) => !isDeleted(entry)) };
  });
}

/**
 * Keeps the entries in [from, to), given as fractions of the time span. For example, 0 and 0.5 keep
 * the first half.
 */
export function timeSlice(streams: readonly Stream[], from: number, to: number): Stream[] {
  const toTimestamp = (fraction: number) =>
    START + BigInt(Math.round(fraction * SPAN_SECONDS)) * SECOND;
  const start = toTimestamp(from);
  const end = toTimestamp(to);
  return streams.map(({ labels, entries }) => ({
    labels,
    entries: entries.filter(({ time }) => time >= start && time < end),
  }));
}

function generateEntries(random: Random, profile: StreamProfile): Entry[] {
  // Short streams need a higher chance to get any quirks at all.
  const quirkChance = profile.lines < 50 ? 0.2 : random.pick([0.01, 0.03, 0.15]);
  const drawsQuirk = (quirk: Quirk) => profile.quirks.includes(quirk) && random.chance(quirkChance);
  const hasMetadata = random.chance(0.6);
  const hasIdInMetadata = random.chance(0.5);
  const seen = new Set<string>();
  return generateTimes(random, profile.lines).flatMap((time) => {
    const format = drawsQuirk("foreign") ? "text" : random.pick(profile.formats);
    const fields = generateFields(random, drawsQuirk);
    const pairs = profile.isShuffled ? random.shuffle(fields) : fields;
    const fillerWords = Array.from({ length: profile.fillerWords ?? 0 }, () =>
      random.pick(["lorem", "ipsum", "dolor"]),
    );
    const printed = LINE_FORMATTERS[format](
      fillerWords.length > 0 ? [...pairs, ["body", fillerWords.join(" ")]] : pairs,
      random,
      drawsQuirk("syntax"),
    );
    const line = drawsQuirk("truncated")
      ? [...printed].slice(0, random.int(0, printed.length)).join("")
      : printed;
    const metadata = {
      ...(hasMetadata &&
        random.chance(0.9) && { zone: `z${random.int(0, 3)}`, shard: `${random.int(0, 12)}` }),
      ...(hasMetadata && hasIdInMetadata && { span: hex(random, 12) }),
      ...(drawsQuirk("unicode") && { zone: random.pick(NON_ASCII) }),
      ...(drawsQuirk("collisions") && {
        [random.pick(COLLIDING_METADATA_NAMES)]: `${random.int(1, 4)}`,
      }),
    };
    // Skip entries with the same timestamp and line, because storage deduplicates them and may keep
    // either one.
    if (seen.has(`${time} ${line}`)) return [];
    seen.add(`${time} ${line}`);
    return [{ time, line, metadata, format, fields: Object.fromEntries(pairs) }];
  });
}

/**
 * Generates sorted timestamps. Some are equal, and some lie on or next to minute boundaries, where
 * query windows end.
 */
function generateTimes(random: Random, count: number): bigint[] {
  // The earliest offset in seconds. It is at least a minute, so that times moved to just before a
  // minute boundary stay after START.
  const first = count < 50 ? random.int(60, SPAN_SECONDS - 600) : 60;
  const unit = random.pick([1n, 1_000_000n, SECOND]);
  const times: bigint[] = [];
  while (times.length < count) {
    const exact = START + BigInt(random.int(first * 1e9, SPAN_SECONDS * 1e9));
    const minute = exact - (exact % (60n * SECOND));
    if (times.length > 0 && random.chance(0.04)) times.push(times.at(-1)!);
    else if (random.chance(0.05)) times.push(minute + random.pick([0n, 0n, 1n, -1n, 999_999n]));
    else times.push(exact - (exact % unit));
  }
  return times.sort((a, b) => Number(a - b));
}

type Field = [name: string, value: string];

function generateFields(random: Random, drawsQuirk: (quirk: Quirk) => boolean): Field[] {
  const fields: Record<string, string> = {
    level: random.pick(LEVELS),
    method: random.pick(["GET", "GET", "POST", "PUT"]),
    status: random.pick(["200", "200", "200", "204", "404", "500", "503"]),
    ms: `${random.int(0, 5000)}`,
    req_cost: `${random.int(0, 2000) / 8}`,
    took: `${random.int(1, 4000) / 4}${random.pick(["ms", "ms", "s", "µs"])}`,
    size: `${random.int(1, 900)}${random.pick(["B", "kB", "KiB"])}`,
    user: `u${random.int(0, 20)}`,
    path: random.pick(["/", "/healthz", "/api/v1/cart", "/api/v1/orders", "/search?q=a%20b"]),
    addr: random.chance(0.05) ? "2001:db8::1" : `10.${random.int(0, 3)}.0.${random.int(1, 40)}`,
    id: hex(random, 16),
    msg: `${random.pick(WORDS)} ${random.pick(WORDS.slice(8))}`,
  };
  for (const name of TEXT_FIELDS) {
    for (const [quirk, values] of Object.entries(ODD_VALUES))
      if (drawsQuirk(quirk as Quirk)) fields[name] = random.pick(values);
  }
  if (drawsQuirk("numbers"))
    fields[random.pick(["ms", "status", "req_cost"])] = random.pick(ODD_NUMBERS);
  if (drawsQuirk("numbers")) fields["took"] = random.pick(["1m2.5s", "1h", "0", "-2s", "5", "1d"]);
  if (drawsQuirk("numbers")) fields["size"] = random.pick(["1.5 MB", "12", "1,024", "2mib", "big"]);
  const pairs = Object.entries(fields).filter(() => !drawsQuirk("missing"));
  const insert = (name: string) =>
    pairs.splice(random.int(0, pairs.length + 1), 0, [name, `${random.int(1, 4)}`]);
  if (drawsQuirk("duplicates"))
    insert(random.pick(["level", "ms", "status", "id", "req.cost", "req-cost"]));
  if (drawsQuirk("collisions"))
    insert(random.pick(["app", "env", "workers", "zone", "shard", "span"]));
  if (drawsQuirk("collisions"))
    insert(random.pick(["level_extracted", "ms_extracted", "env_extracted"]));
  return pairs;
}

const ODD_JSON = [
  '"tags":["a",{"b":1}]',
  '"user":null',
  '"ok":true',
  '"a b":1',
  '"":"x"',
  '"é":"1"',
  '"level":{"name":"deep"}',
  '"le\\u0076el":"escaped"',
  '"msg":"\\ud83d"',
  '"req":{"a":{"b":2}}',
  '"stats":{"loss":NaN}',
  '"msg":"\\q"',
];
const ODD_LOGFMT = [
  "bare",
  "user",
  "=x",
  "a==b",
  'q="open',
  'k"ey=1',
  "é=1",
  "1st=2",
  "\t",
  'level="warn"x',
  'msg="\\u0065rror"',
  "user='u 1'",
];

/**
 * Formats a line's fields in each log format. With `isOdd`, the line gets unusual or invalid
 * syntax.
 */
const LINE_FORMATTERS: Record<
  Format,
  (pairs: readonly Field[], random: Random, isOdd: boolean) => string
> = {
  json(pairs, random, isOdd) {
    const members = pairs.map(([name, value]) => {
      // Values that are valid JSON numbers are written without quotes.
      let text = /^-?(0|[1-9]\d*)(\.\d+)?(e\d)?$/.test(value) ? value : JSON.stringify(value);
      // With an escape the value is not a substring of the line.
      if (isOdd && /^"[\w/]/.test(text) && random.chance(0.5))
        text = `"\\u00${text.charCodeAt(1).toString(16)}${text.slice(2)}`;
      return name === "req_cost" ? `"req":{"cost":${text}}` : `"${name}":${text}`;
    });
    if (random.chance(0.3)) {
      const { user, status } = Object.fromEntries(pairs);
      const headers = Object.entries({ "X-User": [user], Via: [{ status }, 2], Cookie: [] });
      members.push(`"headers":${JSON.stringify(Object.fromEntries(random.shuffle(headers)))}`);
    }
    if (!isOdd) return `{${members.join(",")}}`;
    members.splice(random.int(0, members.length), 0, random.pick(ODD_JSON));
    const prefix = random.pick(["", " "]);
    const separator = random.pick([",", " , "]);
    const suffix = random.pick(["", "", "\n", " tail"]);
    return `${prefix}{${members.join(separator)}}${suffix}`;
  },
  logfmt(pairs, random, isOdd) {
    const members = pairs.map(
      ([name, value]) => `${name}=${/[\s"=\p{Cc}]/u.test(value) ? JSON.stringify(value) : value}`,
    );
    if (isOdd) members.splice(random.int(0, members.length), 0, random.pick(ODD_LOGFMT));
    return members.join(" ");
  },
  access(pairs, _, isOdd) {
    const { addr, user, level, method, path, status, ms, id } = Object.fromEntries(pairs);
    return `${addr} - ${user} [${level}] "${method} ${path} HTTP/1.1" ${isOdd ? " " : ""}${status} ${ms} "${id}"`;
  },
  // The format that `| unpack` reads. The fourth field appears both as a label and in the inner
  // line.
  packed(pairs, random, isOdd) {
    return JSON.stringify({
      ...Object.fromEntries(pairs.slice(0, 4)),
      _entry: LINE_FORMATTERS.logfmt(pairs.slice(3), random, isOdd),
    });
  },
  // Docker's JSON around a JSON or logfmt line, and the same behind the prefix of CRI.
  docker(pairs, random, isOdd) {
    const log = `${printApplicationLine(pairs, random, isOdd)}\n`;
    const stream = random.pick(["stdout", "stdout", "stderr"]);
    return JSON.stringify(isOdd && random.chance(0.2) ? { stream } : { log, stream });
  },
  cri(pairs, random, isOdd) {
    const line = printApplicationLine(pairs, random, isOdd);
    return `2024-03-05T22:30:00.${random.int(0, 1e9)}Z stdout ${isOdd ? "P" : "F"} ${line}`;
  },
  text(pairs, random, isOdd) {
    const { level, msg, user, addr, ms, id } = Object.fromEntries(pairs);
    if (isOdd) return random.pick(["", " ", "\tat Main.run(Main.java:12)", "[1,2]"]);
    const levelText = random.chance(0.3) ? `\u001b[31m${level}\u001b[0m` : level;
    return `${levelText}: ${msg} for ${user} from ${addr} in ${ms} ms (${id})`;
  },
};

function printApplicationLine(pairs: readonly Field[], random: Random, isOdd: boolean): string {
  return LINE_FORMATTERS[random.chance(0.8) ? "json" : "logfmt"](pairs, random, isOdd);
}

function hex(random: Random, digits: number): string {
  return Buffer.from(random.bytes(digits / 2)).toString("hex");
}
