/**
 * Test helpers that run a real Alertmanager, a real Prometheus and a webhook on free local ports.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { freePort } from "../../../../scripts/integration/free-port.ts";
import { eventually, withBackgroundProcess } from "../../../testing/external-programs.ts";

const MAX_POLL_RETRIES = 300;

/** An alert as the HTTP APIs of Alertmanager and the ruler return it. */
export interface ApiAlert {
  readonly labels: Record<string, string>;
  readonly annotations: Record<string, string>;
  readonly startsAt: string;
  readonly endsAt: string;
  readonly generatorURL: string;
  readonly status?: { readonly state: string };
}

export interface Webhook {
  readonly url: string;
  readonly requests: {
    readonly path: string;
    readonly headers: NodeJS.Dict<string | string[]>;
    readonly body: string;
  }[];
}

/**
 * Writes a JSON file and returns its path. Tests also use it for YAML files, since JSON is valid
 * YAML.
 */
export function writeJson(path: string, content: object): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, JSON.stringify(content));
  return path;
}

/** Returns the configuration of a server that stores chunks and rules in a folder. */
export function buildServerConfig(folder: string): object {
  const filesystem = {
    chunks_directory: join(folder, "chunks"),
    rules_directory: join(folder, "rules"),
  };
  const index = { prefix: "index_", period: "24h" };
  return {
    auth_enabled: false,
    server: { http_listen_address: "127.0.0.1", grpc_listen_address: "127.0.0.1" },
    common: {
      path_prefix: ".",
      instance_addr: "127.0.0.1",
      replication_factor: 1,
      storage: { filesystem },
    },
    schema_config: {
      configs: [
        { from: "2020-01-01", store: "tsdb", object_store: "filesystem", schema: "v13", index },
      ],
    },
  };
}

/** Polls until `read` returns the expected value. */
export function eventuallyEquals(read: () => unknown, expected: unknown): Promise<void> {
  return eventually(async () => assert.deepEqual(await read(), expected), MAX_POLL_RETRIES);
}

export async function getJson<T>(url: string): Promise<T> {
  return (await (await fetch(url)).json()) as T;
}

/** Runs a webhook that records requests. `/moved` redirects to another of its paths. */
export async function withWebhook(use: (hook: Webhook) => Promise<void>): Promise<void> {
  const requests: Webhook["requests"] = [];
  const server = createServer(async (request, response) => {
    requests.push({
      path: request.url!,
      headers: request.headers,
      body: await text(request).catch(() => "[]"),
    });
    response.writeHead(request.url === "/moved" ? 307 : 200, { Location: "/elsewhere" }).end();
  });
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  try {
    await use({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests });
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/** The Alertmanager sends notifications to the webhook's `/pager` path. */
export function withAlertmanager(
  folder: string,
  hook: Webhook,
  use: (url: string) => Promise<void>,
): Promise<void> {
  const file = writeJson(join(folder, "alertmanager.yaml"), {
    route: {
      receiver: "pager",
      group_by: ["alertname"],
      group_wait: "0s",
      group_interval: "200ms",
    },
    receivers: [{ name: "pager", webhook_configs: [{ url: `${hook.url}/pager` }] }],
  });
  return withService(
    "prometheus-alertmanager",
    [`--config.file=${file}`, `--storage.path=${folder}/alertmanager`, "--cluster.listen-address="],
    use,
  );
}

export function withPrometheus(folder: string, use: (url: string) => Promise<void>): Promise<void> {
  const file = writeJson(join(folder, "prometheus.yaml"), {});
  return withService(
    "prometheus",
    [
      `--config.file=${file}`,
      `--storage.tsdb.path=${folder}/prometheus`,
      "--web.enable-remote-write-receiver",
    ],
    use,
  );
}

/** Runs an instant query on the Prometheus at this URL, and returns the value of each series. */
export async function queryValues(prometheus: string, query: string): Promise<string[]> {
  type QueryResponse = { data: { result: { value: [number, string] }[] } };
  const { data } = await getJson<QueryResponse>(
    `${prometheus}/api/v1/query?${new URLSearchParams({ query })}`,
  );
  return data.result.map(({ value }) => value[1]);
}

async function withService(
  program: string,
  args: readonly string[],
  use: (url: string) => Promise<void>,
): Promise<void> {
  const address = `127.0.0.1:${await freePort()}`;
  await withBackgroundProcess(
    program,
    [...args, `--web.listen-address=${address}`, "--log.level=error"],
    async () => {
      await eventually(
        async () => assert.equal((await fetch(`http://${address}/-/ready`)).status, 200),
        MAX_POLL_RETRIES,
      );
      await use(`http://${address}`);
    },
  );
}
