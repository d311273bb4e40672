/**
 * The lines of the benchmark: what the pods of a Kubernetes cluster say, in six kinds. The same seed gives the same bytes
 * on every machine and for ever, so that figures can be compared: no draw of chance may be added, left out or moved.
 */
import { Chance } from "./chance.ts";

export interface CorpusOptions {
  readonly seed: number;
  readonly lines: number;
  readonly pods: number;
  /** Seconds from the first line to the last. */
  readonly span: number;
}

export interface CorpusEntry {
  readonly labels: Readonly<Record<string, string>>;
  /** Unix nanoseconds. */
  readonly time: bigint;
  readonly line: string;
}

export const START_MS = Date.UTC(2023, 9, 28, 3);

/** In the order of time. */
export function* corpus({ seed, lines, pods, span }: CorpusOptions): Generator<CorpusEntry> {
  const chance = new Chance(seed);
  const streams = Object.keys(KINDS).flatMap((app) =>
    Array.from({ length: pods }, (_, pod) => ({ app, labels: labelsOf(chance, app, pod) })),
  );
  for (let index = 0; index < lines; index++) {
    const at = Math.floor(chance.next() ** 1.5 * streams.length);
    const { app, labels } = streams[Math.min(streams.length - 1, at)]!;
    const ms = Math.floor(START_MS + (span * 1000 * index) / lines);
    const time = BigInt(ms) * 1_000_000n + BigInt(chance.int(0, 999_999));
    yield { labels, time, line: KINDS[app]!(chance, ms) };
  }
}

const AGENTS = [
  "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36",
  "curl/8.4.0",
  "kube-probe/1.27",
  "Go-http-client/2.0",
  "PostmanRuntime/7.33",
];

const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

function labelsOf(chance: Chance, app: string, pod: number): Record<string, string> {
  const namespace = { kubelet: "kube-system", cron: "batch" }[app] ?? "shop";
  return {
    app,
    namespace,
    pod: `${app}-${chance.hex(5)}`,
    container: app,
    node_name: `ip-10-0-${pod}-${chance.int(1, 254)}`,
    stream: pod % 3 === 2 ? "stderr" : "stdout",
    cluster: "myeks",
  };
}

/** By the names of their apps; the order counts. */
const KINDS: Readonly<Record<string, (chance: Chance, ms: number) => string>> = {
  checkout: jsonLine,
  gateway: accessLine,
  auth: logfmtLine,
  kubelet: klogLine,
  inventory: javaLine,
  cron: shellLine,
};

/** JSON with objects and lists in it; one in a hundred is cut. */
function jsonLine(chance: Chance, ms: number): string {
  const level = chance.level();
  const status = chance.status();
  const text = JSON.stringify({
    ts: new Date(ms).toISOString(),
    level,
    msg:
      level === "error"
        ? `payment ${chance.of(["declined", 'failed: "card\\expired"', "타임아웃"])}`
        : `order ${chance.of(["created", "updated", "shipped"])}`,
    trace_id: chance.hex(32),
    user: {
      id: chance.int(1, 5000),
      tier: chance.of(["free", "pro", "enterprise"]),
      "geo-city": chance.of(["서울", "Zürich", "São Paulo", "NYC"]),
    },
    http: { method: chance.of(["GET", "POST", "PUT"]), status, path: chance.path() },
    duration_ms: Math.round(Math.exp(chance.next() * 8)) / 10,
    items: [chance.int(1, 9), chance.int(1, 9)],
    cached: chance.next() < 0.3,
    coupon: chance.next() < 0.8 ? null : `C-${chance.hex(6)}`,
    size: `${chance.int(1, 900)}${chance.of(["B", "KB", "MB", "KiB"])}`,
  });
  return chance.next() < 0.01 ? text.slice(0, chance.int(20, 80)) : text;
}

/** nginx's combined format. */
function accessLine(chance: Chance, ms: number): string {
  const date = new Date(ms);
  const day = `${two(date.getUTCDate())}/${MONTHS[date.getUTCMonth()]}/${date.getUTCFullYear()}`;
  const address = chance.ip();
  const user = chance.next() < 0.2 ? `user${chance.int(1, 99)}` : "-";
  const method = chance.of(["GET", "GET", "GET", "POST", "DELETE"]);
  const request = `${method} ${chance.path()} HTTP/1.1`;
  const status = chance.status();
  const size = chance.int(0, 90_000);
  const agent = chance.of(AGENTS);
  const seconds = (Math.exp(chance.next() * 7) / 1000).toFixed(3);
  return `${address} - ${user} [${day}:${clockOf(date)} +0000] "${request}" ${status} ${size} "-" "${agent}" ${seconds}`;
}

/** logfmt with quotes, doubled and missing values. */
function logfmtLine(chance: Chance, ms: number): string {
  let line = `ts=${new Date(ms).toISOString()} level=${chance.level()} caller=auth.go:${chance.int(10, 400)}`;
  line += ` msg="${chance.of(["token issued", "token refresh", "login failed: bad password", 'session \\"expired\\"'])}"`;
  line += ` user=user${chance.int(1, 500)} addr=${chance.ip()} took=${chance.duration()} bytes=${chance.int(100, 5e6)}`;
  if (chance.next() < 0.1) line += ` err="${chance.word()} ${chance.word()}"`;
  if (chance.next() < 0.05) line += " flag";
  if (chance.next() < 0.03) line += " empty=";
  return `${line} trace_id=${chance.hex(32)}`;
}

function klogLine(chance: Chance, ms: number): string {
  const date = new Date(ms);
  const level = chance.of("IIIIIIWE".split(""));
  const micros = String(chance.int(0, 999_999)).padStart(6, "0");
  const day = `${two(date.getUTCMonth() + 1)}${two(date.getUTCDate())}`;
  const thread = chance.int(1, 4000);
  const file = chance.of(["kubelet.go", "reconciler.go", "prober.go", "pod_workers.go"]);
  const place = `${file}:${chance.int(10, 2000)}`;
  const what = chance.of([
    "SyncLoop (PLEG)",
    "Probe failed",
    "Volume mounted",
    "Error syncing pod, skipping",
  ]);
  const pod = `${chance.word()}-${chance.hex(5)}`;
  const id = `${chance.hex(8)}-${chance.hex(4)}`;
  const rest =
    level === "E"
      ? `err="${chance.word()}: context deadline exceeded"`
      : `duration="${chance.duration()}"`;
  return `${level}${day} ${clockOf(date)}.${micros}    ${thread} ${place}] "${what}" pod="default/${pod}" podUID=${id} ${rest}`;
}

/** Of some lines a stack trace, all in one entry. */
function javaLine(chance: Chance, ms: number): string {
  const time = new Date(ms).toISOString().replace("T", " ").replace("Z", "").replace(".", ",");
  const level = chance.of(["INFO ", "INFO ", "WARN ", "DEBUG"]);
  const thread = `http-nio-8080-exec-${chance.int(1, 20)}`;
  const name = `c.e.i.${chance.of(["StockService", "WarehouseRepo", "Scheduler"])}`;
  const what = `${chance.word()} ${chance.word()} sku=SKU-${chance.int(1000, 9999)} qty=${chance.int(0, 500)}`;
  const isError = chance.next() <= 0.02;
  const head = `${time} ${isError ? "ERROR" : level} [${thread}] ${name} - ${what}`;
  if (!isError) return head;
  const message = `java.lang.IllegalStateException: ${chance.word()} ${chance.word()}`;
  const calls = Array.from({ length: chance.int(3, 12) }, () => {
    const call = `com.example.${chance.word()}.${chance.word()}`;
    return `\tat ${call}(${chance.word()}.java:${chance.int(1, 900)})`;
  });
  return `${head}\n${message}\n${calls.join("\n")}`;
}

/** What a shell session leaves: packed entries, colours, nothing, odd bytes. */
function shellLine(chance: Chance): string {
  const draw = chance.next();
  if (draw < 0.3) {
    return JSON.stringify({
      _entry: `job ${chance.word()} finished in ${chance.duration()}`,
      job: chance.word(),
      exit_code: String(chance.of([0, 0, 0, 1, 137])),
    });
  }
  if (draw < 0.6) {
    const colour = `\u001b[3${chance.int(1, 7)}m${chance.word().toUpperCase()}\u001b[0m`;
    return `${colour} job=${chance.word()} exit=${chance.of([0, 0, 1])} took=${chance.duration()}`;
  }
  if (draw < 0.65) return "";
  if (draw < 0.7)
    return `tabs\tand "quotes" and back\\slashes and \u00e9\u{1F600} ${chance.hex(8)}\r`;
  const user = chance.of(["root", "www-data", "postgres"]);
  const script = `/usr/local/bin/${chance.word()}.sh`;
  return `(${user}) CMD (${script} --quota=${chance.int(1, 100)}% >/dev/null 2>&1)`;
}

function two(number: number): string {
  return String(number).padStart(2, "0");
}

function clockOf(date: Date): string {
  return [date.getUTCHours(), date.getUTCMinutes(), date.getUTCSeconds()].map(two).join(":");
}
