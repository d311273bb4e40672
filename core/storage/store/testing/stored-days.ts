/** A test bucket with days of logs, and readers whose requests are recorded. */
import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { configureFastPaths, FAST_PATH_NAMES } from "../../../model/fast-paths.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { literalTenant } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import type { QueryRequest } from "../../../ports/query-service.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { Random } from "../../../sim/random.ts";
import { runPass } from "../../compactor/pass.ts";
import type { RetentionSettings } from "../../compactor/retention.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "../../compactor/testing/test-env.ts";
import type { Bucket, SegmentSettings } from "../bucket.ts";
import { startInlineBuild } from "../segments/build.ts";
import { listSegments } from "../segments/files.ts";
import { SEGMENTS_PREFIX } from "../segments/keys.ts";

export const TENANT = literalTenant("t");
const APPS = ["a", "b", "c"];

export interface Request {
  readonly kind: "chunk" | "index" | "segment" | "listing";
  readonly key: string;
  readonly bytes: number;
}

export class StoredDays {
  readonly env: CompactorTestEnv;
  /** Every line has one ID in its text and another in its metadata. */
  readonly ids: { readonly inLine: string; readonly inMetadata: string }[] = [];
  readonly #days: number;
  readonly #writer: Bucket;
  readonly #random = new Random(1);
  #requests: Request[] = [];

  constructor(days: number) {
    this.env = new CompactorTestEnv({ nowMs: DAY_0 + (days + 2) * DAY_MS });
    this.#days = days;
    const { codecs } = this.env.passOptions();
    this.#writer = this.env.openBucket("writer", { startBuild: () => startInlineBuild(codecs) });
    const { objects } = this.env;
    const [get, list, folders] = [objects.get, objects.list, objects.folders];
    objects.get = async (key, options) => {
      const bytes = await get.call(objects, key, options);
      const other = key.startsWith("index/") ? "index" : "chunk";
      const kind = key.startsWith(SEGMENTS_PREFIX) ? "segment" : other;
      if (kind !== "chunk" || key.startsWith(`${TENANT}/`))
        this.#requests.push({ kind, key, bytes: bytes?.length ?? 0 });
      return bytes;
    };
    objects.list = (key, options) => {
      this.#requests.push({ kind: "listing", key, bytes: 0 });
      return list.call(objects, key, options);
    };
    objects.folders = (key, options) => {
      this.#requests.push({ kind: "listing", key, bytes: 0 });
      return folders.call(objects, key, options);
    };
  }

  /** Stores a chunk of each app for each of the first `flushes` hours of each day. */
  static async create(days: number, flushes: number, rows = 10): Promise<StoredDays> {
    const stored = new StoredDays(days);
    for (let day = 0; day < days; day++) {
      for (let hour = 0; hour < flushes; hour++)
        await stored.flush(DAY_0 + day * DAY_MS + hour * HOUR_MS, rows);
    }
    return stored;
  }

  /** Stores a chunk of each app, with lines a second apart, and one segment for them. */
  async flush(fromMs: number, rows: number, apps = APPS): Promise<void> {
    const random = this.#random;
    const drawId = () => [0, 1].map(() => `${random.int(1e6, 1e7)}a`).join("");
    const chunks = apps.map((app) => ({
      tenant: TENANT,
      labels: { app },
      lines: Array.from({ length: rows }, (_, row) => {
        const ids = { inLine: drawId(), inMetadata: drawId() };
        this.ids.push(ids);
        const level = random.pick(["info", "info", "error"]);
        return {
          timeMs: fromMs + 1000 * row,
          line: `level=${level} ms=${random.int(0, 100)} request=${ids.inLine} note=from_${app}_app`,
          metadata: [["trace", ids.inMetadata]] as const,
        };
      }),
    }));
    await this.env.storeChunks(chunks, this.#writer);
  }

  /** Runs a pass as `lokits compact` does. `reader` stands for the compactor's own querier. */
  async compact(retention: Partial<RetentionSettings> = {}, reader = this.#writer): Promise<void> {
    const options = this.env.passOptions(retention);
    const { segments } = reader;
    const { segmentWriter } = this.#writer;
    await runPass({
      ...options,
      locations: [{ ...options.locations[0]!, segments, segmentWriter }],
    });
  }

  listSegments() {
    return listSegments(SEGMENTS_PREFIX, this.env);
  }

  /** Returns the reads and listings since the last call. */
  takeRequests(kind?: Request["kind"]): Request[] {
    const requests = this.#requests;
    this.#requests = [];
    return requests.filter((request) => request.kind === (kind ?? request.kind));
  }

  openReader(settings?: SegmentSettings): Bucket {
    return this.env.openBucket("reader", settings);
  }

  /**
   * Queries all days, and checks the result against a plain scan. Returns its number of lines and its requests.
   */
  async query(
    query: string,
    overrides: Partial<Extract<QueryRequest, { kind: "range" }>> = {},
    reader = this.openReader(),
  ) {
    const request: QueryRequest = {
      kind: "range",
      query,
      start: msToNs(DAY_0),
      end: msToNs(DAY_0 + this.#days * DAY_MS),
      stepMs: HOUR_MS / 2,
      interval: 0n,
      limit: 1000,
      direction: "backward",
      ...overrides,
    };
    this.takeRequests();
    const { result, warnings } = await this.#run(reader, request);
    const requests = this.takeRequests();
    assert.deepEqual(warnings, []);
    configureFastPaths(FAST_PATH_NAMES.map((name) => `${name}=off`).join());
    const plain = this.#run(this.openReader({ enabled: false }), request);
    assert.deepEqual(result, (await plain.finally(() => configureFastPaths(""))).result, query);
    const lines = result.kind === "streams" ? result.streams.flatMap(({ entries }) => entries) : [];
    const select = (kind: Request["kind"]) => requests.filter((other) => other.kind === kind);
    return { lines: lines.length, requests, select };
  }

  #run({ source }: Bucket, request: QueryRequest) {
    const limits = { ...DEFAULT_LIMITS, maxQueryLengthMs: 0, splitQueriesByIntervalMs: 0 };
    const querier = new Querier({
      sources: [source],
      limits: { forTenant: () => limits },
      clock: this.env.clock,
    });
    return querier.prepare([TENANT], request).run(new AbortController().signal);
  }
}
