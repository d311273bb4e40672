/** Starts `lokits serve` for UI tests, and pushes sample lines to it. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateShopLogs } from "../../cli/demo/shop-logs.ts";
import { startServer } from "../../testing/process.ts";

const CONFIG = `
common:
  path_prefix: ./data
  replication_factor: 1
  instance_addr: 127.0.0.1
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ./data/chunks, rules_directory: ./data/rules}}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
compactor: {working_directory: ./data/compactor, retention_enabled: true, delete_request_store: filesystem, compaction_interval: 24h}
`;

export interface UiServer {
  readonly url: string;
  stop(): Promise<void>;
}

/** `extraConfig` is YAML appended to the base configuration. */
export async function startUiServer(extraConfig: string): Promise<UiServer> {
  const folder = await mkdtemp(join(tmpdir(), "lokits-page-"));
  const file = join(folder, "config.yaml");
  await writeFile(file, CONFIG.replaceAll("./data", folder) + extraConfig);
  const app = await startServer([`-config.file=${file}`, "-server.http-listen-address=127.0.0.1"], {
    cwd: folder,
  });
  return {
    url: app.url,
    stop: async () => {
      await app.stop("SIGKILL");
      await rm(folder, { recursive: true, force: true });
    },
  };
}

export interface PushedStream {
  readonly stream: Readonly<Record<string, string>>;
  readonly values: readonly (readonly [
    time: string,
    line: string,
    metadata?: Record<string, string>,
  ])[];
}

export async function push(
  url: string,
  streams: readonly PushedStream[],
  headers: Readonly<Record<string, string>> = {},
): Promise<void> {
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...headers },
    body: JSON.stringify({ streams }),
  });
  if (response.status !== 204) throw new Error(`push: ${response.status} ${await response.text()}`);
}

/** Generates one hour of logs from the demo online shop, which include a short payment outage. */
export function shopStreams(endMs: number): PushedStream[] {
  return generateShopLogs(endMs).map(({ labels, entries }) => ({
    stream: Object.fromEntries(labels),
    values: entries.map(({ time, line }) => [String(time), line]),
  }));
}

/** Builds a stream whose lines are one millisecond apart, with the last line at `endMs`. */
export function createStream(
  stream: PushedStream["stream"],
  lines: readonly string[],
  endMs = Date.now(),
): PushedStream {
  return {
    stream,
    values: lines.map((line, index) => [`${endMs - lines.length + 1 + index}000000`, line]),
  };
}
