/** Starts and stops the servers that the benchmark compares: lokits, Loki and VictoriaLogs. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Program, TestCluster } from "../../../cmd/testing/cluster.ts";
import {
  memberSettings,
  mergeSettings,
  type Settings,
} from "../../../cmd/testing/member-settings.ts";
import { openCheckout } from "../../harness/checkout.ts";
import { Child } from "../../harness/processes.ts";
import { baseSettings, HOST, type Storage } from "../../harness/settings.ts";
import { limitCommand, MIB } from "../../harness/testbed.ts";
import { freePorts } from "../../integration/free-port.ts";
import type { Topology } from "./cluster-topologies.ts";
import type { Query } from "./queries.ts";

const LINE_LIMIT = "1000";
/** A querier needs an ingester in the ring even when all lines are already in the store. */
const READ_ROLES = ["query-frontend", "querier", "ingester"];

export const NO_RESULTS_CACHE: Settings = { query_range: { cache_results: false } };

/** A program to measure. */
export interface Subject {
  /** Whether it runs the LogQL that a search is translated to, which has additions. */
  readonly runsSearches?: boolean;
  /** Set if it takes Loki's configuration, and so can run as any role. */
  readonly program?: Program;
  /** `overrides` are settings in Loki's form. VictoriaLogs needs neither those nor a memory limit. */
  start(storage: Storage, overrides?: Settings, limitMib?: number): Promise<Server>;
}

export interface Server {
  readonly url: string;
  readonly language: "LogQL" | "LogsQL";
  readonly tenantHeader: string;
  /** The server's processes by role. A single-process server has the role "all". */
  readonly processes: ReadonlyMap<string, Child>;
  readonly readyUrl: string;
  readonly pushUrl: string;
  /** One URL for each process that holds unflushed lines. */
  readonly flushUrls: readonly string[];
  queryUrl(query: Query): string;
  /** Kills a process, and starts it again. */
  readonly restart?: (role: string) => Promise<void>;
}

/** Optional compaction steps: `join` merges small chunks, and `pack` recompresses chunks. */
export interface Compaction {
  readonly join: boolean;
  readonly pack: boolean;
}

/** Stops the server and returns the total CPU milliseconds of its processes, including shutdown. */
export async function stopServer({ processes }: Server): Promise<number> {
  for (const child of processes.values()) child.kill("SIGTERM");
  const used = await Promise.all([...processes.values()].map((child) => child.wait()));
  return used.reduce((sum, ms) => sum + ms);
}

export class VictoriaLogs implements Subject {
  readonly #program: string;

  constructor(program: string) {
    this.#program = program;
  }

  async start({ folder }: Storage): Promise<Server> {
    mkdirSync(folder, { recursive: true });
    const address = `${HOST}:${await freePorts(1)}`;
    const url = `http://${address}`;
    const child = new Child(
      [
        this.#program,
        `-storageDataPath=${folder}/bucket`,
        `-httpListenAddr=${address}`,
        "-retentionPeriod=100y",
        "-search.maxQueueDuration=2m",
        "-search.maxQueryDuration=2m",
      ],
      join(folder, "log"),
    );
    await child.ready(`${url}/health`);
    return {
      url,
      language: "LogsQL",
      tenantHeader: "AccountID",
      processes: new Map([["all", child]]),
      readyUrl: `${url}/health`,
      pushUrl: `${url}/insert/loki/api/v1/push`,
      flushUrls: [`${url}/internal/force_flush`],
      queryUrl: ({ logql, logsql, start, end }) => {
        const params = new URLSearchParams({ query: logsql, start: `${start}`, end: `${end}` });
        // Only log queries, which start with a stream selector, have a line limit.
        if (logql.startsWith("{")) params.set("limit", LINE_LIMIT);
        return `${url}/select/logsql/query?${params}`;
      },
    };
  }
}

export class Loki implements Subject {
  readonly program: Program;

  constructor(path: string) {
    // Servers run in their own folder, where a relative path would not be found.
    this.program = { command: [resolve(Bun.which(path) ?? path)], env: {} };
  }

  start(storage: Storage, overrides: Settings = {}, limitMib?: number): Promise<Server> {
    const getOverrides: typeof memberSettings = (name, { getAddress }) => {
      const memberlist = { bind_addr: [HOST], bind_port: getAddress(name).port + 2 };
      return mergeSettings({ memberlist }, overrides);
    };
    return startMembers(this.program, storage, ["all"], getOverrides, limitMib);
  }
}

export class Lokits implements Subject {
  readonly runsSearches = true;
  readonly program: Program;

  private constructor(program: Program) {
    this.program = program;
  }

  static async open(checkout?: string): Promise<Lokits> {
    return new Lokits(await openCheckout(checkout));
  }

  start(storage: Storage, overrides: Settings = {}, limitMib?: number): Promise<Server> {
    return startMembers(this.program, storage, ["all"], () => overrides, limitMib);
  }

  /**
   * Starts a cluster, by default one that queries the data already in the storage. A member is
   * named by its role, with a number if there are several: `ingester-1`. Requests go to the first
   * member, and every ingester gets every line.
   */
  startCluster(storage: Storage, members = READ_ROLES): Promise<Server> {
    return startMembers(this.program, storage, members, (name, layout) => {
      const { target, ingester, memberlist, frontend_worker } = memberSettings(name, layout);
      const common = {
        path_prefix: join(storage.folder, name),
        replication_factor: members.filter(holdsLines).length,
        ring: { kvstore: { store: "memberlist" } },
      };
      return { ...NO_RESULTS_CACHE, target, ingester, memberlist, frontend_worker, common };
    });
  }

  /** Merges the index and the segments. Returns the CPU milliseconds. */
  async compact(storage: Storage, compaction: Compaction): Promise<number> {
    // The command starts no server, so the port is a placeholder.
    const settings = mergeSettings(baseSettings(storage, 0), {
      compactor: { retention_delete_delay: "1s" },
    });
    const file = join(storage.folder, "compact.yaml");
    writeFileSync(file, JSON.stringify(settings));
    const args = [...this.program.command.with(-1, "compact"), `--config.file=${file}`];
    if (compaction.join) args.push("--join-after=1h");
    if (compaction.pack) args.push("--pack-after=1h");
    const runPass = () => new Child(args, join(storage.folder, "compact.log")).wait();
    const firstMs = await runPass();
    // A second pass deletes the chunks that the first has replaced.
    await Bun.sleep(2000);
    return firstMs + (await runPass());
  }
}

function holdsLines(name: string): boolean {
  return name === "all" || name.startsWith("ingester");
}

function startMembers(
  program: Program,
  storage: Storage,
  members: readonly string[],
  getOverrides: typeof memberSettings,
  limitMib?: number,
): Promise<Server> {
  const ingesters = members.filter(holdsLines);
  return startTopology(program, storage.folder, () => limitMib, {
    members,
    groups: { write: members, read: members, ingesters, ringWatchers: [] },
    configure: (name, layout) =>
      mergeSettings(
        baseSettings(storage, layout.getAddress(name).port),
        getOverrides(name, layout),
      ),
  });
}

/** Requests go to the first member of their group. */
export async function startTopology(
  program: Program,
  folder: string,
  getLimitMib: (member: string) => number | undefined,
  { members: roles, groups, configure }: Topology,
): Promise<Server> {
  const before = (name: string) => {
    const limitMib = getLimitMib(name);
    return limitMib === undefined ? [] : limitCommand(limitMib * MIB);
  };
  const cluster = await new TestCluster({ program, folder, roles, configure, before }).start();
  const url = cluster.url(groups.read[0]!);
  const processes = new Map(roles.map((name) => [name, cluster.child(name)]));
  return {
    url,
    language: "LogQL",
    tenantHeader: "X-Scope-OrgID",
    processes,
    readyUrl: `${url}/ready`,
    pushUrl: `${cluster.url(groups.write[0]!)}/loki/api/v1/push`,
    flushUrls: groups.ingesters.map((name) => `${cluster.url(name)}/flush`),
    queryUrl: (query) => getLogqlUrl(url, query),
    async restart(name) {
      await cluster.end(name, "SIGKILL");
      await cluster.run(name);
      processes.set(name, cluster.child(name));
      await cluster.ready(name);
    },
  };
}

export function getLogqlUrl(
  url: string,
  { logql: query, start, end, stepSeconds, instant }: Query,
) {
  if (instant) return `${url}/loki/api/v1/query?${new URLSearchParams({ query, time: `${end}` })}`;
  const params = {
    query,
    start: `${start}`,
    end: `${end}`,
    step: `${stepSeconds}`,
    limit: LINE_LIMIT,
  };
  return `${url}/loki/api/v1/query_range?${new URLSearchParams(params)}`;
}
