/**
 * Generates logs in the formats that public dashboards read: access logs as JSON and as text, and
 * application logs that a container runtime or Promtail has wrapped.
 */
import { CorpusRandom } from "../corpus-random.ts";
import type { Entry } from "./workload.ts";

export interface DashboardLogOptions {
  readonly seed: number;
  readonly lines: number;
  /** Unix seconds. */
  readonly start: number;
  readonly end: number;
}

interface Job {
  /** The job's part of every 100 lines. */
  readonly percent: number;
  readonly streams: number;
  print(traffic: Traffic, time: Date): string;
}

const STATUSES = [304, 404, 201, 403, 500, 502, 429];
const HOSTS = ["www.example.com", "api.example.com", "cdn.example.com"];
const COUNTRIES = ["US", "DE", "IN", "BR", "JP", "FR", "KE", ""];
const MESSAGES = ["request completed", "cache updated", "session opened", "job queued"];

const JOBS: Readonly<Record<string, Job>> = {
  nginx: { percent: 18, streams: 2, print: printNginx },
  proxy: { percent: 10, streams: 2, print: printProxy },
  caddy: { percent: 7, streams: 1, print: printCaddy },
  ingress: { percent: 15, streams: 3, print: printCombined },
  sshd: { percent: 7, streams: 3, print: printSshd },
  worker: { percent: 13, streams: 6, print: printLogfmt },
  app: { percent: 12, streams: 12, print: printEvent },
  docker: {
    percent: 6,
    streams: 4,
    print: (traffic, time) =>
      JSON.stringify({ log: `${printEvent(traffic, time)}\n`, stream: "stdout", time }),
  },
  cri: {
    percent: 6,
    streams: 4,
    print: (traffic, time) => `${time.toISOString()} stdout F ${printEvent(traffic, time)}`,
  },
  packed: {
    percent: 6,
    streams: 1,
    print: (traffic, time) =>
      JSON.stringify({ container: `web-${traffic.rank(8)}`, _entry: printEvent(traffic, time) }),
  },
};

/** Yields evenly spaced entries in time order. */
export function* generateDashboardLogs(options: DashboardLogOptions): Generator<Entry> {
  const { seed, lines, start, end } = options;
  const traffic = new Traffic(seed);
  const names = Object.entries(JOBS).flatMap(([name, { percent }]) =>
    new Array<string>(percent).fill(name),
  );
  for (let index = 0; index < lines; index++) {
    const job = traffic.pick(names);
    const { streams, print } = JOBS[job]!;
    const offset = ((end - start) * (index + traffic.next())) / lines;
    const seconds = start + Math.floor(offset);
    const nanos = Math.floor((offset % 1) * 1e9);
    yield {
      labels: `{env="prod", job="${job}", pod="${job}-${traffic.int(1, streams)}"}`,
      seconds,
      nanos,
      line: print(traffic, new Date(1000 * seconds + nanos / 1e6)),
      metadata: {},
    };
  }
}

class Traffic extends CorpusRandom {
  /** Returns a number below `count`. Small ones are the most frequent, like popular pages. */
  rank(count: number): number {
    return Math.floor((count + 1) ** this.next()) - 1;
  }

  request() {
    const visitor = this.rank(5000);
    const page = this.rank(3000);
    const path = [
      `/api/v2/items/${page}`,
      `/articles/notes-on-subject-${page}`,
      `/assets/chunk-${page}.js`,
      `/media/picture-${page}.png`,
    ][page % 4]!;
    const query = this.next() < 1 / 6 ? `ref=${this.hex(20)}` : "";
    const browser = `Firefox/${90 + (visitor % 41)}.${visitor % 6}`;
    return {
      address: `172.${16 + (visitor % 16)}.${visitor >> 4}.${1 + ((7 * visitor) % 250)}`,
      agent: `Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:128.0) Gecko/20100101 ${browser} (KHTML, like Gecko)`,
      country: COUNTRIES[visitor % COUNTRIES.length]!,
      city: `City ${visitor % 200}`,
      host: HOSTS[this.rank(HOSTS.length)]!,
      method: this.next() < 0.8 ? "GET" : this.pick(["POST", "POST", "PUT"]),
      path,
      query,
      uri: query === "" ? path : `${path}?${query}`,
      status: this.next() < 0.85 ? 200 : STATUSES[this.rank(STATUSES.length)]!,
      bytes: 150 + this.rank(100_000),
      seconds: (1 + this.rank(5000)) / 1000,
      referer: this.next() < 0.5 ? "" : `https://portal-${this.rank(400)}.example.org/news`,
    };
  }

  event() {
    const { method, path, status, seconds } = this.request();
    const level = this.next() < 0.87 ? "info" : ["debug", "warn", "error"][this.rank(3)]!;
    const failure = `upstream failed: SocketError\n    at send (pool.js:${this.int(1, 90)})`;
    const progress = this.next() < 0.15 ? `invoice ${this.int(1, 1e6)} sent` : undefined;
    return {
      level,
      message: level === "error" ? failure : (progress ?? MESSAGES[this.rank(MESSAGES.length)]!),
      route: path.replace(/\d+/, ":id"),
      duration_ms: 1000 * seconds,
      customer: `c-${this.rank(2000)}`,
      zone: "aaaabbbbbc"[this.int(0, 9)]!,
      trace_id: this.hex(32),
      http: { method, status },
    };
  }
}

function printClock(time: Date): string {
  const [, day, month, year, clock] = time.toUTCString().split(" ");
  return `${day}/${month}/${year}:${clock} +0000`;
}

/** The `json_analytics` format of nginx's dashboards, in which every value is a string. */
function printNginx(traffic: Traffic, time: Date): string {
  const request = traffic.request();
  const { address, method, uri, host, bytes } = request;
  const seconds = request.seconds.toFixed(3);
  return JSON.stringify({
    msec: (time.getTime() / 1000).toFixed(3),
    connection: `${traffic.int(1, 1e6)}`,
    request_id: traffic.hex(32),
    request_length: `${traffic.int(250, 1200)}`,
    remote_addr: address,
    remote_user: "",
    remote_port: `${traffic.int(1024, 65_000)}`,
    time_local: printClock(time),
    time_iso8601: `${time.toISOString().slice(0, 19)}+00:00`,
    request: `${method} ${uri} HTTP/2.0`,
    request_uri: uri,
    uri: request.path,
    args: request.query,
    status: `${request.status}`,
    body_bytes_sent: `${bytes}`,
    bytes_sent: `${bytes + 310}`,
    http_referer: request.referer,
    http_user_agent: request.agent,
    http_x_forwarded_for: address,
    http_host: host,
    server_name: host,
    request_time: seconds,
    upstream: `10.2.0.${traffic.int(1, 4)}:3000`,
    upstream_response_time: seconds,
    upstream_cache_status: traffic.pick(["HIT", "MISS"]),
    ssl_protocol: "TLSv1.3",
    scheme: "https",
    request_method: method,
    server_protocol: "HTTP/2.0",
    geoip_country_code: request.country,
    geoip_city_name: request.city,
  });
}

function printProxy(traffic: Traffic, time: Date): string {
  const { address, bytes, status, seconds, host, method, uri, agent } = traffic.request();
  return JSON.stringify({
    ClientAddr: `${address}:${traffic.int(1024, 65_000)}`,
    ClientHost: address,
    DownstreamContentSize: bytes,
    DownstreamStatus: status,
    Duration: Math.round(1e9 * seconds) + traffic.int(0, 1e6),
    RequestHost: host,
    RequestMethod: method,
    RequestPath: uri,
    ServiceName: `backend-${traffic.rank(12)}@docker`,
    StartUTC: time,
    level: "info",
    "request_User-Agent": agent,
  });
}

function printCaddy(traffic: Traffic, time: Date): string {
  const { address, method, host, uri, agent, seconds, bytes, status } = traffic.request();
  const sent = {
    Accept: ["text/html"],
    "User-Agent": [agent],
    "Accept-Language": ["en"],
    Cookie: [],
    Te: ["trailers"],
    "Sec-Fetch-Mode": ["cors"],
    "Sec-Fetch-Dest": ["empty"],
  };
  // Caddy prints its headers in the order of a Go map.
  const pairs: [string, string[]][] = [];
  for (const pair of Object.entries(sent)) pairs.splice(traffic.int(0, pairs.length), 0, pair);
  const headers = Object.fromEntries(pairs);
  return JSON.stringify({
    level: "info",
    ts: time.getTime() / 1000,
    msg: "handled request",
    request: { remote_ip: address, method, host, uri, headers },
    duration: seconds + traffic.int(0, 1e6) / 1e9,
    size: bytes,
    status,
  });
}

function printCombined(traffic: Traffic, time: Date): string {
  const { address, method, uri, status, bytes, referer, agent, seconds } = traffic.request();
  const upstream = `${traffic.int(250, 1200)} ${seconds} [shop-web-80] ${traffic.hex(32)}`;
  return `${address} - - [${printClock(time)}] "${method} ${uri} HTTP/1.1" ${status} ${bytes} "${referer || "-"}" "${agent}" ${upstream}`;
}

function printSshd(traffic: Traffic, time: Date): string {
  const user = ["root", "admin", "git", `guest${traffic.rank(200)}`][traffic.rank(4)];
  const origin = `from 198.51.100.${traffic.rank(250)} port ${traffic.int(1024, 65_000)}`;
  const message = [
    `Failed password for ${user} ${origin} ssh2`,
    `Invalid user ${user} ${origin}`,
    `Accepted publickey for ${user} ${origin} ssh2`,
  ][traffic.rank(3)];
  return `${time.toISOString()} bastion sshd[${traffic.int(300, 32_000)}]: ${message}`;
}

function printLogfmt(traffic: Traffic, time: Date): string {
  const { level, message, customer, zone, duration_ms: ms } = traffic.event();
  const origin = `caller=queue.go:${traffic.rank(300)} tenant=team-${traffic.rank(20)}`;
  const details = `customer=${customer} zone=${zone} span=${traffic.hex(16)} took=${ms}ms`;
  return `ts=${time.toISOString()} level=${level} ${origin} ${details} msg=${JSON.stringify(message)}`;
}

function printEvent(traffic: Traffic, time: Date): string {
  return JSON.stringify({ time, ...traffic.event() });
}
