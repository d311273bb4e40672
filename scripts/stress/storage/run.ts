/**
 * Runs the storage simulation for one seed. It simulates 40 minutes of pushes, queries, deletes and
 * compaction with injected faults and an operator's action, lets the system recover, and then
 * audits the bucket.
 */

import { INDEX_SUFFIX } from "../../../core/ingest/recent/part-keeper.ts";
import { createLabels, printLabels } from "../../../core/lib/labels/labels.ts";
import { blockOf } from "../../../core/logql/stages/testing/blocks.ts";
import { configureFastPaths, takeFastPathUses } from "../../../core/model/fast-paths.ts";
import { DAY_MS } from "../../../core/model/schema.ts";
import { literalTenant, type Tenant } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import type { Querier } from "../../../core/query/engine/querier.ts";
import { chooseParts } from "../../../core/server/roles/testing/feature-usage.ts";
import { queryLines } from "../../../core/server/roles/testing/line-queries.ts";
import { AMPLE_BUDGET_BYTES } from "../../../core/server/roles/testing/sim-server.ts";
import { parseRequestKey } from "../../../core/storage/deletes/request-objects.ts";
import { LISTING_MS } from "../../../core/storage/store/index/listings.ts";
import { parseListing, partitionPrefix } from "../../../core/storage/store/segments/keys.ts";
import { latestCheckpoint } from "../../../core/storage/wal/checkpoint.ts";
import { PARTS_FOLDER } from "../../../core/storage/wal/layout.ts";
import {
  Deployment,
  getReplicationFactor,
  PASS_INTERVAL_MS,
  RETENTION_MS,
  type Server,
  type Setup,
} from "./deployment.ts";
import {
  type FaultRates,
  HOUR_MS,
  INDEX_PREFIX,
  MINUTE_MS,
  NO_FAULTS,
  SimEnvironment,
} from "./environment.ts";
import { type Ledger, OPERATOR_ACTIONS } from "./operator.ts";
import { SURROUNDING_FAULTS } from "./surroundings.ts";

export const ACTIONS = { ...OPERATOR_ACTIONS, ...SURROUNDING_FAULTS };
export type OperatorAction = keyof typeof ACTIONS;

const FAULT_PHASE_MS = 40 * MINUTE_MS;
const MAX_RECOVERY_MS = 6 * HOUR_MS;
const SLOW_PACKING_MS = 2 * MINUTE_MS;
const TENANTS = ["ann", "bob"].map(literalTenant);
/**
 * `ageMs` is the age of a stream's lines when they are pushed. Lines of the last stream pass the
 * retention period during the run.
 */
const STREAMS = [
  { app: "live", ageMs: 0 },
  { app: "cold", ageMs: 36 * HOUR_MS },
  { app: "expiring", ageMs: RETENTION_MS - 15 * MINUTE_MS },
];
const SMALL_BUDGET_BYTES = 3 << 20;
/**
 * With one such push for each tenant, a small budget fills a buffer. A query of one tenant
 * still fits, even if its lines are stored several times.
 */
const LARGE_PUSH_BYTES = SMALL_BUDGET_BYTES / 16;
const SELECTOR = '{app=~".+"}';
const LINE_TEXT = /line\d+ [0-9a-f]{16} user\d+;/g;
const SEGMENT_NAME = /\d+-\d+-\d+-\d+-[0-9a-f]+(-full)?\.seg/g;
/** A server drops deleted segments from its disk cache at least this often. */
const RESYNC_MS = 5 * MINUTE_MS;

/**
 * The kinds of violation:
 * - "lost line": an acknowledged line cannot be read from the bucket.
 * - "doubled line": a query returned a line twice.
 * - "incomplete result": a query omitted an acknowledged line and did not fail.
 * - "surviving text": a deleted line is still stored or returned.
 * - "filled disk": optional rewriting took the space that pushes need.
 * - "no recovery": a server did not start, or work did not finish after the faults ended.
 */
export type Invariant =
  | "lost line"
  | "doubled line"
  | "incomplete result"
  | "surviving text"
  | "filled disk"
  | "no recovery";

export interface Violation {
  readonly invariant: Invariant;
  readonly detail: string;
}

export interface Report {
  readonly setup: Setup & FaultRates & { readonly action: OperatorAction | undefined };
  /** Event totals. For example, `completeQueries` counts the queries that succeeded. */
  readonly counts: Readonly<Record<string, number>>;
  /** The first violation of each invariant. */
  readonly violations: readonly Violation[];
}

/**
 * A user who is named in log lines. Each delete request removes all lines of one user, who then
 * gets no new lines.
 */
interface User {
  readonly name: string;
  readonly tenant: Tenant;
  state: "active" | "delete sent" | "delete stored" | "delete processed";
}

interface Line {
  readonly text: string;
  readonly user: User;
  readonly timeMs: number;
  isAcknowledged: boolean;
}

interface CheckedQuery {
  /** The name of the process that runs the query. */
  readonly name: string;
  readonly tenant: Tenant;
  /** The text that lines must contain, or "" for all lines. */
  readonly filter: string;
  /** The violation to record if an acknowledged line is not returned. */
  readonly ifMissing: Invariant;
}

export interface RunOptions {
  /** Overrides what the seed would choose. */
  readonly setup?: Partial<Report["setup"]>;
  readonly print?: (line: string) => void;
}

export async function runStorage(seed: number, { setup, print }: RunOptions = {}): Promise<Report> {
  // The simulated days are too small for several segments, for other queriers to get a share, and for
  // streams to stay unlisted.
  const unlisted = seed % 2 === 0 ? ",unlistedStreams.minStreams=1" : "";
  configureFastPaths(`idSummary.minSegments=1,spread.minBytes=0${unlisted}${chooseParts(seed)}`);
  takeFastPathUses();
  try {
    return await new StorageRun(new SimEnvironment(seed, print), setup).run();
  } finally {
    configureFastPaths("");
  }
}

class StorageRun {
  readonly #env: SimEnvironment;
  readonly #setup: Report["setup"];
  readonly #deployment: Deployment;
  readonly #users: User[] = [];
  readonly #lines = new Map<string, Line>();
  readonly #violations: Violation[] = [];
  #allowsIncompleteResults = false;
  #makesDeletes: boolean;
  /** The one server whose parts and checkpoints may be damaged, because the others have copies. */
  readonly #damagedServer: Server | undefined;
  /** Chunks of an inconsistent copy that have deleted lines. No recovery promises to remove them. */
  readonly #strayChunks = new Set<string>();
  readonly #counts = {
    acknowledged: 0,
    completeQueries: 0,
    failedQueries: 0,
    deletes: 0,
    expired: 0,
    damagedFiles: 0,
  };

  constructor(env: SimEnvironment, overrides: RunOptions["setup"]) {
    const { random } = env;
    this.#env = env;
    const topology = random.pick(["single", "cron", "cluster", "replicated"] as const);
    this.#setup = {
      topology,
      packingMs: topology === "cluster" ? SLOW_PACKING_MS : 0,
      mergesChunks: random.chance(0.7),
      mergesOverlaps: random.chance(0.8),
      recompressesChunks: random.chance(0.5),
      segments: random.chance(0.4),
      diskCacheBytes: random.pick([0, 64 << 10, 1 << 30]),
      budgetBytes: random.pick([SMALL_BUDGET_BYTES, 32 << 20, AMPLE_BUDGET_BYTES]),
      killChance: random.pick([0, 0.003, 0.01]),
      failureChance: random.pick([0, 0.005, 0.03]),
      delayChance: random.pick([0, 0.01, 0.05]),
      fullDiskChance: random.pick([0, 0, 0.003, 0.01]),
      losesPower: random.chance(0.5),
      lagMs: random.pick([0, 0, 5000, 30_000]),
      lagPrefix: random.pick([INDEX_PREFIX, ""]),
      action: random.chance(0.8)
        ? random.pick(
            Object.keys(
              random.pick<object>([OPERATOR_ACTIONS, SURROUNDING_FAULTS]),
            ) as OperatorAction[],
          )
        : undefined,
      ...overrides,
    };
    env.faults = this.#setup;
    env.bucket.onPut = (key) => this.#observePut(key);
    this.#deployment = new Deployment(env, this.#setup, (error) =>
      this.#recordViolation("no recovery", `a server did not start: ${error}`),
    );
    if (getReplicationFactor(this.#setup) > 1 && this.#setup.action === undefined)
      this.#damagedServer = this.#deployment.servers[0];
    if (this.#setup.action === "first retention") this.#deployment.retention = undefined;
    // A directory that is away misses deletes, and keeps their text until it has repeated them.
    this.#makesDeletes = !this.#setup.action?.endsWith("data directory");
    this.#deployment.start();
    // Each tenant starts with three users.
    for (const tenant of [...TENANTS, ...TENANTS, ...TENANTS]) this.#addUser(tenant);
  }

  async run(): Promise<Report> {
    const { clock, random, counts } = this.#env;
    const { servers } = this.#deployment;
    this.#scheduleRandomly(32, () => this.#push());
    this.#scheduleRandomly(3, () => this.#pushCopies());
    this.#scheduleRandomly(20, () => this.#queryServer());
    this.#scheduleRandomly(3, () => this.#delete());
    this.#scheduleRandomly(this.#setup.topology === "cron" ? 6 : 2, () =>
      this.#deployment.compact(),
    );
    this.#scheduleRandomly(3, () =>
      random
        .pick(servers)
        .running?.lifecycle?.flusher.flush()
        .catch(() => {}),
    );
    if (this.#setup.killChance > 0)
      this.#scheduleRandomly(2, () => random.pick(servers).running?.process.kill());
    this.#scheduleRandomly(1, () => this.#squeezeMemory());
    this.#scheduleRandomly(10, () => this.#damageWal());
    this.#env.onCheckpointStep = () => {
      if (clock.ticksMs() > FAULT_PHASE_MS || random.chance(0.7)) return;
      clock.after(random.int(0, 50), () =>
        random.chance(0.4) ? this.#push() : this.#queryServer(),
      );
    };
    this.#deployment.onReady = () => void this.#queryServer();
    let isOperating = true;
    void this.#operate()
      .catch((error) => this.#recordViolation("no recovery", `the operator failed: ${error}`))
      .then(() => {
        isOperating = false;
      });
    await clock.advance(FAULT_PHASE_MS);
    for (let ms = 0; isOperating && ms < MAX_RECOVERY_MS; ms += MINUTE_MS)
      await clock.advance(MINUTE_MS);
    if (isOperating) this.#recordViolation("no recovery", "the operator did not finish");
    await this.#recover();
    // Other processes see the lines that the last pass restored once their listings have expired.
    if (this.#allowsIncompleteResults) await clock.advance(2 * LISTING_MS);
    this.#allowsIncompleteResults = false;
    await this.#audit();
    await this.#auditDiskCaches();
    return {
      setup: this.#setup,
      counts: {
        ...this.#counts,
        ...this.#deployment.counts,
        ...this.#deployment.usage.summarize(),
        ...counts,
        summarySearches: takeFastPathUses().idSummary ?? 0,
      },
      violations: this.#violations,
    };
  }

  async #operate(): Promise<void> {
    const env = this.#env;
    const { action } = this.#setup;
    if (action === undefined) return;
    await env.clock.sleep(env.random.int(FAULT_PHASE_MS / 4, FAULT_PHASE_MS));
    env.trace?.(`OPERATOR begins: ${action}`);
    const ledger: Ledger = {
      allowIncompleteResults: () => {
        this.#allowsIncompleteResults = true;
      },
      tenants: TENANTS,
      keepBusy: (durationMs, { pushes } = { pushes: true }) => {
        this.#scheduleRandomly(pushes ? 6 : 0, () => this.#push(), durationMs);
        this.#scheduleRandomly(6, () => this.#queryServer(), durationMs);
        this.#scheduleRandomly(1, () => this.#deployment.compact(), durationMs);
        return env.clock.sleep(durationMs);
      },
      outlastPushes: () =>
        env.clock.sleep(Math.max(0, FAULT_PHASE_MS - env.clock.ticksMs()) + MINUTE_MS),
      endDeletes: () => {
        this.#makesDeletes = false;
      },
      expectDeleted: () => {
        const users = this.#users.filter(
          ({ state }) => state === "delete stored" || state === "delete processed",
        );
        return (objects) => {
          for (const [key, bytes] of objects) {
            const line = this.#linesIn(key, bytes).find(
              ({ user, isAcknowledged }) => isAcknowledged && users.includes(user),
            );
            if (line)
              this.#recordViolation("surviving text", `the copy's ${key} has "${line.text}"`);
          }
        };
      },
      readStoredLines: () => this.#readStoredLines(),
      rewind: (lines, objects, { isConsistent }) => this.#rewind(lines, objects, isConsistent),
      report: (invariant, detail) => this.#recordViolation(invariant, detail),
    };
    await ACTIONS[action]({ env, deployment: this.#deployment, ledger });
    env.trace?.("OPERATOR ends");
  }

  async #readStoredLines(): Promise<Set<string>> {
    const auditor = this.#deployment.createAuditor();
    const throughMs = this.#env.clock.nowMs();
    const range = { fromMs: throughMs - 2 * RETENTION_MS, throughMs, stepMs: HOUR_MS };
    const lines: string[] = [];
    for (const tenant of TENANTS) {
      // A failed query promises no lines.
      lines.push(
        ...(await queryLines(auditor, { kind: "forward", tenant, query: SELECTOR, ...range }).catch(
          () => [],
        )),
      );
    }
    return new Set(lines);
  }

  #rewind(
    lines: ReadonlySet<string>,
    objects: ReadonlyMap<string, Uint8Array>,
    isConsistent: boolean,
  ): void {
    const requested = new Set([...objects.keys()].map((key) => parseRequestKey(key)?.id));
    for (const line of this.#lines.values()) {
      const { state, name } = line.user;
      line.isAcknowledged &&=
        state === "active" ? lines.has(line.text) : isConsistent && requested.has(name);
    }
    // Restoring a request's objects advances its user again.
    for (const user of this.#users) if (user.state !== "active") user.state = "delete sent";
    for (const [key, bytes] of isConsistent ? [] : objects)
      if (this.#linesIn(key, bytes).some(({ user }) => user.state !== "active"))
        this.#strayChunks.add(key);
  }

  #scheduleRandomly(times: number, action: () => unknown, withinMs = FAULT_PHASE_MS): void {
    const { clock, random } = this.#env;
    for (let count = 0; count < times; count++) clock.after(random.int(1, withinMs), action);
  }

  #addUser(tenant: Tenant): void {
    this.#users.push({ name: `user${this.#users.length}`, tenant, state: "active" });
  }

  #activeUsers(): User[] {
    return this.#users.filter(({ state }) => state === "active");
  }

  /**
   * Pushes a few new lines. Some pushes are sent twice, to simulate a client's retry or a second
   * replica.
   */
  #push(paddingBytes = 0, tenant = this.#env.random.pick(TENANTS)): void {
    const { clock, random } = this.#env;
    const { app, ageMs } = random.pick(STREAMS);
    // The lines of a push are a millisecond apart. Subtracting 5 keeps them all in the past.
    const firstMs = clock.nowMs() - ageMs - 5;
    const lines = this.#createLines(tenant, random.int(1, 4), (index) => firstMs + index);
    const send = () => this.#send(app, lines, " ".repeat(paddingBytes / lines.length));
    void send();
    if (random.chance(0.2)) clock.after(random.int(1, MINUTE_MS), send);
  }

  /**
   * Pushes parts of the same lines at different times, so that they end in overlapping chunks, as
   * those of replicas do. The lines are recent or cross midnight, and a part may come twice.
   */
  #pushCopies(): void {
    const { clock, random } = this.#env;
    const nowMs = clock.nowMs();
    const firstMs = random.pick([nowMs - 8000, nowMs - (nowMs % DAY_MS) - 3500]);
    const lines = this.#createLines(random.pick(TENANTS), 8, (index) => firstMs + 1000 * index);
    const app = `copied${this.#lines.size}`;
    let part = lines;
    for (let copy = 0; copy < 4; copy++) {
      if (random.chance(0.7)) part = lines.toSpliced(random.int(0, 8), random.int(0, 5));
      const sent = part;
      const delayMs = random.int(1, copy * 7 * MINUTE_MS + 2);
      if (clock.ticksMs() + delayMs < FAULT_PHASE_MS)
        clock.after(delayMs, () => this.#send(app, sent));
    }
  }

  #createLines(tenant: Tenant, count: number, getTimeMs: (index: number) => number): Line[] {
    const users = this.#activeUsers().filter((user) => user.tenant === tenant);
    return Array.from({ length: count }, (_, index) => {
      const user = this.#env.random.pick(users);
      const text = `line${this.#lines.size} ${formatId(this.#lines.size)} ${user.name};`;
      const line = { text, user, timeMs: getTimeMs(index), isAcknowledged: false };
      this.#lines.set(text, line);
      return line;
    });
  }

  async #send(app: string, lines: readonly Line[], padding = ""): Promise<void> {
    const { random } = this.#env;
    const ingesters = this.#deployment.withRole("ingester");
    const copies = getReplicationFactor(this.#setup);
    const replicas =
      copies === 1 ? [random.pick(ingesters)] : ingesters.filter(() => random.chance(0.9));
    const results = await Promise.all(
      replicas.map((replica) => this.#sendTo(replica, app, lines, padding)),
    );
    if (results.filter(Boolean).length > copies / 2)
      for (const line of lines) line.isAcknowledged = true;
  }

  /** Returns whether the ingester acknowledged the lines. */
  async #sendTo({ running, name }: Server, app: string, lines: readonly Line[], padding: string) {
    const { trace } = this.#env;
    if (running === undefined || lines.some(({ user }) => user.state !== "active")) return false;
    const { tenant } = lines[0]!.user;
    const labels = createLabels({ app });
    const rows = blockOf(
      lines.map(({ timeMs, text }) => ({ time: msToNs(timeMs), line: text + padding })),
    );
    try {
      await running.ingester!.push(tenant, [{ labels, labelText: printLabels(labels), rows }]);
    } catch (error) {
      trace?.(`${name} refused a push: ${error}`);
      return false;
    }
    if (!running.process.isAlive) return false;
    trace?.(`${name} acknowledged ${tenant} ${app}: ${formatLines(lines)}`);
    return true;
  }

  #squeezeMemory(): void {
    const { clock, random } = this.#env;
    for (const { running } of this.#deployment.servers)
      void running?.server.squeezeMemory(random.int(1000, 15_000));
    if (this.#setup.budgetBytes === SMALL_BUDGET_BYTES)
      for (const tenant of TENANTS) this.#push(LARGE_PUSH_BYTES, tenant);
    clock.after(random.int(1, 1000), () => this.#queryServer());
  }

  /** Flips a bit of a local file, or cuts it short. The index of a part is optional on every server. */
  async #damageWal(): Promise<void> {
    const { random, trace } = this.#env;
    const server = random.pick(this.#deployment.withRole("ingester"));
    const { disk, name } = server;
    const listPaths = async (folder: string) =>
      (await disk.list(folder)).map((file) => `${folder}/${file}`);
    const checkpoint = await latestCheckpoint(disk);
    const paths = [
      ...(await listPaths(PARTS_FOLDER)),
      ...(checkpoint ? await listPaths(checkpoint.name) : []),
    ].filter((path) => path.endsWith(INDEX_SUFFIX) || server === this.#damagedServer);
    const path = paths.length > 0 ? random.pick(paths) : undefined;
    if (path === undefined || (await disk.size(path)) === 0) return;
    trace?.(`${name} DAMAGED ${path}`);
    this.#counts.damagedFiles++;
    disk.corrupt(path, (bytes) => {
      // The rest of a checkpoint's page is padding.
      const offset = random.int(0, Math.max(1, bytes.findLastIndex(Boolean)));
      return random.chance(0.3)
        ? bytes.subarray(0, offset)
        : bytes.with(offset, bytes[offset]! ^ 1);
    });
  }

  async #delete(): Promise<void> {
    const { clock, random } = this.#env;
    const { running } = random.pick(this.#deployment.withRole("querier"));
    if (running === undefined || !this.#makesDeletes) return;
    const user = random.pick(this.#activeUsers());
    user.state = "delete sent";
    this.#addUser(user.tenant);
    const request = {
      tenant: user.tenant,
      id: user.name,
      part: 0,
      query: `${SELECTOR} |= "${user.name};"`,
      startMs: clock.nowMs() - 2 * RETENTION_MS,
      endMs: clock.nowMs(),
      createdMs: clock.nowMs(),
      status: "received",
    } as const;
    // Ignore errors: #observePut sees whether the request was stored, even if the response is lost.
    await running.requests.add([request]).catch(() => {});
  }

  /**
   * Inspects every object that is stored. It checks for deleted text, and follows the progress of
   * delete requests, whose IDs are user names.
   */
  #observePut(key: string): void {
    const { clock, random } = this.#env;
    // Queries are most at risk while the index changes, and until cached listings expire.
    if (key.startsWith(INDEX_PREFIX) && random.chance(0.3))
      clock.after(random.int(0, random.pick([50, 5000, 2 * MINUTE_MS])), () => this.#queryServer());
    this.#env.trace?.(`  with ${formatLines(this.#linesIn(key))}`);
    this.#checkNoDeletedLines(key);
    const parsedKey = parseRequestKey(key);
    const user = parsedKey && this.#users.find(({ name }) => name === parsedKey.id);
    if (parsedKey === undefined || user === undefined) return;
    if (parsedKey.name.kind === "request") user.state = "delete stored";
    if (parsedKey.name.kind !== "done") return;
    user.state = "delete processed";
    this.#counts.deletes++;
    for (const stored of this.#env.bucket.objects.keys()) this.#checkNoDeletedLines(stored);
    this.#checkSummaries(user.tenant);
  }

  /** An ID summary has hashes of the IDs in the segments that it names, so it must not outlive them. */
  #checkSummaries(tenant: Tenant): void {
    const { objects } = this.#env.bucket;
    for (const file of parseListing([...objects.keys()].map((key) => ({ key, size: 0 })))) {
      if (file.kind !== "summary" || file.tenant !== tenant) continue;
      const names = Buffer.from(objects.get(file.key)!).toString("latin1").match(SEGMENT_NAME)!;
      const listed = parseListing(
        names.map((name) => ({ key: partitionPrefix(file) + name, size: 0 })),
      );
      const gone = listed.find(({ kind, key }) => kind === "chunks" && !objects.has(key));
      if (gone) this.#recordViolation("surviving text", `${file.key} outlives ${gone.key}`);
    }
  }

  /** Checks that the servers drop the segments that have left the bucket from their disks. */
  async #auditDiskCaches(): Promise<void> {
    const { clock, bucket } = this.#env;
    const listCached = async () => {
      const folders = this.#deployment.servers.map(({ cacheFolder }) => cacheFolder.list(""));
      const files = await Promise.all(folders.map((listing) => Array.fromAsync(listing)));
      return files.flat().flatMap(({ key }) => key.match(SEGMENT_NAME) ?? []);
    };
    const stored = new Set([...bucket.objects.keys()].map((key) => key.split("/").at(-1)));
    const gone = new Set((await listCached()).filter((name) => !stored.has(name)));
    if (gone.size > 0) await clock.advance(RESYNC_MS + MINUTE_MS);
    const kept = (await listCached()).find((name) => gone.has(name));
    if (kept) this.#recordViolation("surviving text", `a disk cache still has ${kept}`);
  }

  #checkNoDeletedLines(key: string): void {
    const line = this.#linesIn(key).find(isDeleted);
    if (line !== undefined) this.#recordViolation("surviving text", `${key} has "${line.text}"`);
  }

  #linesIn(key: string, bytes = this.#env.bucket.objects.get(key)!): Line[] {
    const text = Buffer.from(bytes).toString("latin1");
    return (text.match(LINE_TEXT) ?? []).flatMap((match) => this.#lines.get(match) ?? []);
  }

  async #queryServer(): Promise<void> {
    const { random } = this.#env;
    const { running, name } = random.pick(this.#deployment.withRole("querier"));
    if (running === undefined) return;
    const user = random.pick(this.#users);
    const lines = [...this.#lines.values()].filter((line) => line.user === user);
    const id = lines.length > 0 ? random.pick(lines).text.split(" ")[1]! : "";
    const filter = random.pick(["", "", "", `${user.name};`, id]);
    await this.#query(running.querier!, {
      name,
      tenant: user.tenant,
      filter,
      ifMissing: "incomplete result",
    });
  }

  /**
   * Runs a query and checks its result against the acknowledged lines. If the query fails, it
   * returns the error's text.
   */
  async #query(
    querier: Querier,
    { name, tenant, filter, ifMissing }: CheckedQuery,
  ): Promise<string | undefined> {
    const { clock, random, trace } = this.#env;
    const expected = [...this.#lines.values()].filter(
      (line) => line.isAcknowledged && line.user.tenant === tenant && line.text.includes(filter),
    );
    // Only lines whose deletion finished before the query began are certain to be absent.
    const deleted = expected.filter(isDeleted);
    const query = filter === "" ? SELECTOR : `${SELECTOR} |= "${filter}"`;
    const kind = random.pick(["forward", "backward", "metric"] as const);
    trace?.(`${name} queries ${tenant} ${query} (${kind})`);
    const range = {
      fromMs: clock.nowMs() - 2 * RETENTION_MS,
      throughMs: clock.nowMs(),
      stepMs: 6 * HOUR_MS,
    };
    const lines = await queryLines(querier, { kind, tenant, query, ...range }).catch(String);
    if (typeof lines === "string") {
      this.#counts.failedQueries++;
      trace?.(`${name} refused a query: ${lines}`);
      return lines;
    }
    this.#counts.completeQueries++;
    const found = new Set<string>();
    for (const line of lines) {
      if (found.has(line))
        this.#recordViolation("doubled line", `${name} returned "${line}" twice`);
      found.add(line);
    }
    const missing = expected.find((line) => this.#mustBeRetained(line) && !found.has(line.text));
    if (missing && !this.#allowsIncompleteResults)
      this.#recordViolation(ifMissing, `${name} did not return "${missing.text}"`);
    const returned = deleted.find(({ text }) => found.has(text));
    if (returned) this.#recordViolation("surviving text", `${name} returned "${returned.text}"`);
    return undefined;
  }

  #isExpired({ timeMs }: Line): boolean {
    return timeMs <= this.#env.clock.nowMs() - RETENTION_MS;
  }

  #mustBeRetained(line: Line): boolean {
    const { state } = line.user;
    return (
      line.isAcknowledged &&
      (state === "active" || state === "delete sent") &&
      !this.#isExpired(line)
    );
  }

  /**
   * Stops injecting faults, and checks that pending deletes and retention finish without
   * intervention.
   */
  async #recover(): Promise<void> {
    const { clock, trace } = this.#env;
    this.#env.faults = NO_FAULTS;
    trace?.("faults end");
    // Two intervals let the ingesters flush, and the last lines expire.
    for (let passes = 0; passes < 2 || this.#pendingWork() !== undefined; passes++) {
      if (passes * PASS_INTERVAL_MS > MAX_RECOVERY_MS)
        return this.#recordViolation("no recovery", this.#pendingWork()!);
      if (this.#setup.topology === "cron") void this.#deployment.compact();
      // A replica that was already incomplete cannot know that the others have all its lines.
      const { lifecycle } = this.#damagedServer?.running ?? {};
      if (lifecycle?.losses?.current?.hasCopies === false) void lifecycle.acceptLoss();
      void this.#queryServer();
      await clock.advance(PASS_INTERVAL_MS);
    }
  }

  #pendingWork(): string | undefined {
    const user = this.#users.find(({ state }) => state === "delete stored");
    if (user !== undefined) return `the delete request for ${user.name} is not processed`;
    for (const key of this.#env.bucket.objects.keys()) {
      const line = this.#linesIn(key).find((candidate) => this.#isExpired(candidate));
      if (line !== undefined && !this.#strayChunks.has(key))
        return `retention left "${line.text}" in ${key}`;
    }
    return undefined;
  }

  /**
   * Checks that the bucket holds every line that must be retained, and that every querier returns
   * those lines.
   */
  async #audit(): Promise<void> {
    const lines = [...this.#lines.values()].filter(({ isAcknowledged }) => isAcknowledged);
    this.#counts.acknowledged = lines.length;
    this.#counts.expired = lines.filter((line) => this.#isExpired(line)).length;
    const stored = new Set(
      [...this.#env.bucket.objects.keys()].flatMap((key) => this.#linesIn(key)),
    );
    const lost = lines.find((line) => this.#mustBeRetained(line) && !stored.has(line));
    if (lost) this.#recordViolation("lost line", `no object has "${lost.text}"`);

    const readers = new Map<string, Querier | undefined>([
      ["auditor", this.#deployment.createAuditor()],
    ]);
    for (const { name, running } of this.#deployment.withRole("querier"))
      readers.set(name, running?.querier);
    // Each query counts as unanswered until it finishes. The queries are not awaited, because they
    // need the simulated clock to advance.
    const failures = new Map<string, string | undefined>();
    for (const [name, querier] of readers) {
      for (const tenant of TENANTS) {
        const description = `the query of ${tenant} on ${name}`;
        failures.set(description, "no response");
        if (querier === undefined) continue;
        const ifMissing = name === "auditor" ? "lost line" : "incomplete result";
        void this.#query(querier, { name, tenant, filter: "", ifMissing }).then((reason) =>
          failures.set(description, reason),
        );
      }
    }
    await this.#env.clock.advance(MINUTE_MS);
    for (const [description, reason] of failures) {
      if (reason !== undefined)
        this.#recordViolation("no recovery", `${description} failed: ${reason}`);
    }
  }

  #recordViolation(invariant: Invariant, detail: string): void {
    this.#env.trace?.(`VIOLATION ${invariant}: ${detail}`);
    if (this.#violations.some((violation) => violation.invariant === invariant)) return;
    this.#violations.push({ invariant, detail: `at ${this.#env.time} ${detail}` });
  }
}

/** Returns a word that the index treats as an ID. */
function formatId(number: number): string {
  return `7e57ab1e${number.toString(16).padStart(8, "0")}`;
}

function formatLines(lines: readonly Line[]): string {
  return lines.map(({ text }) => text).join(" ") || "no lines";
}

function isDeleted({ isAcknowledged, user }: Line): boolean {
  return isAcknowledged && user.state === "delete processed";
}
