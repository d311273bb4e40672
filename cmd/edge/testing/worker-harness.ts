/**
 * Test helpers that run the bundled serverless worker in workerd, Cloudflare's runtime, and send
 * requests to it.
 */
import assert from "node:assert/strict";
import { bundleWorker } from "../../../scripts/build/bundles.ts";
import { startWorkerd, type WorkerdOptions } from "../../../scripts/integration/miniflare.ts";
import { type S3Service, TEST_KEYS } from "../../../scripts/integration/s3-service.ts";

export const TOKEN = "a-token-of-more-than-twenty-characters";

/** The worker variables that all tests share. Each test adds its own bucket. */
export const BASE_BINDINGS = {
  LOKITS_TOKEN: TOKEN,
  LOKITS_CONFIG: `
server: {log_level: error}
limits_config: {reject_old_samples: false, max_query_length: 0, volume_enabled: true, ingestion_rate_mb: 100, ingestion_burst_size_mb: 100}
`,
};

export function buildS3Bindings({ endpoint }: S3Service, bucket: string) {
  return {
    ...BASE_BINDINGS,
    LOKITS_STORE: `s3://${bucket}?endpoint=${endpoint}&region=us-east-1`,
    AWS_ACCESS_KEY_ID: TEST_KEYS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: TEST_KEYS.secretAccessKey,
  };
}

let script: Promise<string> | undefined;

/** Returns the source text of the worker's bundle, which is built once per process. */
export function workerScript(): Promise<string> {
  script ??= bundleWorker();
  return script;
}

export async function withWorker(
  options: Partial<WorkerdOptions>,
  run: (worker: WorkerClient) => Promise<void>,
): Promise<void> {
  const workerd = await startWorkerd({
    modules: [{ type: "ESModule", path: "worker.mjs", contents: await workerScript() }],
    compatibilityDate: "2026-07-01",
    compatibilityFlags: ["nodejs_compat"],
    // This enables the route that `WorkerClient.triggerCron` calls.
    unsafeTriggerHandlers: true,
    ...options,
  });
  try {
    await run(new WorkerClient((await workerd.ready).origin));
  } finally {
    await workerd.dispose();
  }
}

export interface JsonStream {
  readonly stream: Record<string, string>;
  readonly values: readonly (readonly [time: string, line: string])[];
}

/** An authenticated client of a running worker. */
export class WorkerClient {
  readonly url: string;

  constructor(url: string) {
    this.url = url;
  }

  request(path: string, init: RequestInit = {}): Promise<Response> {
    return fetch(this.url + path, {
      ...init,
      headers: { authorization: `Bearer ${TOKEN}`, ...init.headers },
    });
  }

  async push(streams: readonly JsonStream[]): Promise<void> {
    const body = JSON.stringify({ streams });
    const headers = { "content-type": "application/json" };
    const pushed = await this.request("/loki/api/v1/push", { method: "POST", headers, body });
    assert.equal(pushed.status, 204, await pushed.text());
  }

  async queryStreams(params: Record<string, string>): Promise<JsonStream[]> {
    const response = await this.request(`/loki/api/v1/query_range?${new URLSearchParams(params)}`);
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text).data.result;
  }

  /**
   * Calls the scheduled handler, as Cloudflare's cron does. "store" turns staged pushes into
   * chunks. "compact" sends the cron expression for minute 17, which also runs compaction.
   */
  async triggerCron(work: "store" | "compact"): Promise<void> {
    const minutes = work === "compact" ? "17" : "0-16,18-59";
    const response = await this.request(`/cdn-cgi/handler/scheduled?cron=${minutes}+*+*+*+*`);
    assert.equal(await response.text(), "ok");
  }
}
