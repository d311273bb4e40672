/**
 * The checks of `lokits doctor --addr`, which examine a running server through its HTTP API. They
 * send only GET requests and need no more than read permission.
 */

import { STORE_MISMATCH } from "../../../core/ingest/ingester/store-binding.ts";
import { isLoopback } from "../../../core/lib/net/addresses.ts";
import { DISCARD_REASONS } from "../../../core/model/discard-reasons.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { ACCEPT_LOSS_COMMAND } from "../../../core/model/wal-loss.ts";
import { INCOMPLETE_RESULTS_METRIC } from "../../../core/model/warnings.ts";
import type { MemberFacts } from "../../../core/server/http/services.ts";
import { authHint, type Client } from "../../client/client.ts";
import { fetchWithTransport } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import { failure, ok, type Probe, type ProbeResult, warning } from "./probe.ts";

const MAX_CLOCK_SKEW_SECONDS = 30;
const MAX_ERROR_CHARS = 300;

type Check = (client: Client, signal: AbortSignal) => Promise<ProbeResult[]>;

export function runningServerProbes(client: Client): Probe[] {
  const fix = "check that the server runs, and that --addr has its scheme, port and path prefix";
  const createProbe = (check: Probe["check"], run: Check): Probe => ({
    check,
    subject: client.baseUrl,
    fix,
    run: (signal) => run(client, signal),
  });
  return [
    createProbe("ready", checkReady),
    createProbe("auth", checkAuthentication),
    createProbe("query", checkQuery),
    createProbe("ring", checkRing),
    createProbe("metrics", checkMetrics),
  ];
}

/** Unlike the client's own methods, this returns error responses too. */
function get(client: Client, path: string, signal: AbortSignal): Promise<Response> {
  const headers = { ...client.headers, Accept: "application/json" };
  return fetchWithTransport(client.baseUrl + path, { ...client.transport, headers, signal });
}

async function describeErrorResponse(response: Response): Promise<ProbeResult> {
  const { status } = response;
  const text = (await response.text()).trim().slice(0, MAX_ERROR_CHARS);
  if (status === 404) {
    return warning(
      "not checked, because this address lacks the route",
      "run the check against each role's own address",
    );
  }
  const generalFix =
    status === 403
      ? "use a credential that may read the tenant"
      : "see the server's log for the cause";
  return failure(`status ${status}: ${text}`, authHint(status, text).trim() || generalFix);
}

async function checkReady(client: Client, signal: AbortSignal): Promise<ProbeResult[]> {
  const response = await get(client, "/ready", signal);
  if (response.status === 404) throw new Error("/ready does not exist at this address");
  if (!response.ok) return [await describeErrorResponse(response)];
  const results = [ok("the server accepts requests")];
  const serverMs = Date.parse(response.headers.get("date") ?? "");
  const skewSeconds = Math.round(Math.abs(serverMs - runtime.clock.nowMs()) / 1000);
  if (skewSeconds > MAX_CLOCK_SKEW_SECONDS) {
    results.push(
      warning(
        `its clock differs from this machine's by ${skewSeconds} s`,
        "synchronize the clocks, or queries will miss the newest lines",
      ),
    );
  }
  return results;
}

/** Sends a read request without the client's credentials and certificate. */
async function checkAuthentication(
  { baseUrl, headers, transport }: Client,
  signal: AbortSignal,
): Promise<ProbeResult[]> {
  const { cert, key: _key, ...tls } = transport.tls ?? {};
  let response: Response;
  try {
    const tenantHeader = { "X-Scope-OrgID": headers["X-Scope-OrgID"] ?? "fake" };
    response = await fetchWithTransport(`${baseUrl}/loki/api/v1/labels?since=1m`, {
      ...transport,
      tls,
      headers: tenantHeader,
      signal,
    });
  } catch (error) {
    if (cert === undefined) throw error;
    return [ok("a connection without the client certificate fails")];
  }
  if (response.status === 401 || response.status === 403) return [ok("queries need credentials")];
  if (!response.ok) return [await describeErrorResponse(response)];
  const { hostname } = new URL(baseUrl);
  if (hostname === "localhost" || isLoopback(hostname)) {
    return [ok("queries need no credentials on this loopback address")];
  }
  return [
    warning("queries need no credentials", "add an auth block, or restrict who can reach the port"),
  ];
}

async function checkQuery(client: Client, signal: AbortSignal): Promise<ProbeResult[]> {
  const parameters = new URLSearchParams({ query: ALL_STREAMS, since: "1h", limit: "1" });
  const response = await get(client, `/loki/api/v1/query_range?${parameters}`, signal);
  if (response.status === 400) {
    return [
      warning(
        `not checked: ${(await response.text()).trim()}`,
        "the server rejects queries of all streams; try a narrower one with lokits query",
      ),
    ];
  }
  if (!response.ok) return [await describeErrorResponse(response)];
  const { data, warnings = [] } = (await response.json()) as {
    data: { result: unknown[] };
    warnings?: string[];
  };
  const outcome =
    data.result.length > 0
      ? ok("read a line of the last hour")
      : warning(
          "the tenant has no line in the last hour",
          "check the senders, and that --org-id names their tenant",
        );
  return [
    outcome,
    ...warnings.map((text) => failure(`the result is incomplete: ${text}`, CHECK_CONFIGURATION)),
  ];
}

async function checkRing(client: Client, signal: AbortSignal): Promise<ProbeResult[]> {
  const response = await get(client, "/ring?facts=true", signal);
  if (!response.ok) return [await describeErrorResponse(response)];
  // A process that does not use the ring responds with an explanatory page.
  if (!response.headers.get("content-type")?.includes("json"))
    return [ok("this process uses no ingester ring")];
  // The ring page calls its members "shards".
  const { shards: members, members: facts = [] } = (await response.json()) as {
    shards: { id: string; state: string }[];
    members?: MemberFacts[];
  };
  const inactive = members.filter(({ state }) => state !== "ACTIVE");
  const activeCount = members.length - inactive.length;
  return [
    checkActiveCount(activeCount, facts),
    ...inactive.map(({ id, state }) =>
      warning(`ingester ${id} is ${state}`, "if it is gone for good, forget it on the page /ring"),
    ),
    ...compareMembers(facts),
  ];
}

/** A dead member is soon removed from the ring, and then only this count shows that it is missing. */
function checkActiveCount(count: number, members: readonly MemberFacts[]): ProbeResult {
  if (count === 0)
    return failure(
      "no ingester is active",
      "start the ingesters, and check memberlist.join_members",
    );
  const factor = members
    .flatMap(({ facts }) => facts)
    .find(({ name }) => name === "replication_factor")?.value;
  if (factor === undefined || count >= Number(factor)) return ok(`active ingesters: ${count}`);
  return warning(
    `active ingesters: ${count}, but replication_factor is ${factor}`,
    "start the missing members, because new lines have fewer copies until then",
  );
}

function compareMembers(members: readonly MemberFacts[]): ProbeResult[] {
  const results: ProbeResult[] = [];
  const answers = members.flatMap(({ address, facts, error, isDown }) => {
    if (isDown)
      results.push(
        failure(
          `the member ${address} does not answer: ${error}`,
          "start it, or check its log and the network to its gRPC port",
        ),
      );
    else if (error !== undefined)
      results.push(warning(`${address} is not compared: ${error}`, "upgrade that member"));
    return facts.map((fact) => ({ ...fact, address }));
  });
  const equal: string[] = [];
  for (const [name, all] of Map.groupBy(answers, ({ name }) => name)) {
    const variants = Array.from(
      Map.groupBy(all, ({ value }) => value),
      ([value, same]) => `${value} on ${same.map(({ address }) => address).join(", ")}`,
    );
    if (variants.length > 1)
      results.push(
        failure(
          `the members differ in ${name}: ${variants.join("; ")}`,
          "start all members with the same flags and files",
        ),
      );
    else if (all.length > 1) equal.push(name);
  }
  return equal.length > 0 ? [ok(`the members agree on ${equal.join(", ")}`), ...results] : results;
}

const CHECK_CONFIGURATION =
  "run lokits doctor with the server's configuration, where the server runs";

/** What an unhealthy value of a metric means. */
interface Symptom {
  readonly message: string;
  readonly fix: string;
  /** The default is 0. */
  readonly healthyValue?: number;
  /** A current fault is an error. Counters give warnings, because their cause may have passed. */
  readonly isError?: true;
}

const SYMPTOMS_BY_METRIC: Readonly<Record<string, Symptom>> = {
  lokits_ingester_store_mismatch: { ...STORE_MISMATCH, isError: true },
  lokits_ingester_wal_loss: {
    message: "a damaged WAL may have lost lines, so queries of their time range fail",
    fix: `check the disk of ingester.wal.dir, then run ${ACCEPT_LOSS_COMMAND}`,
    isError: true,
  },
  lokits_ingester_store_outage_seconds: {
    message: "chunks cannot be uploaded",
    fix: CHECK_CONFIGURATION,
    isError: true,
  },
  loki_objstore_bucket_operation_failures_total: {
    message: "object store requests have failed",
    fix: CHECK_CONFIGURATION,
  },
  [INCOMPLETE_RESULTS_METRIC]: {
    message: "queries could not read all their lines",
    fix: "repeat one with lokits query, whose error names the cause and the remedy",
  },
  loki_discarded_samples_total: {
    message: "lines were rejected",
    fix: "see the error in the server's log",
  },
  lokits_push_errors_total: {
    message: "pushes were refused",
    fix: "see the error in the server's log",
  },
  lokits_pushes_refused_total: {
    message: "pushes were rejected under load",
    fix: "raise the named limit, or add memory or replicas",
  },
  lokits_queries_refused_total: {
    message: "queries were rejected for lack of memory",
    fix: "add memory or queriers",
  },
  loki_ingester_wal_disk_full_failures_total: {
    message: "the WAL's disk has been full",
    fix: "free or enlarge the disk of ingester.wal.dir",
  },
  loki_ingester_wal_corruptions_total: {
    message: "the WAL was damaged",
    fix: "check the disk of ingester.wal.dir",
  },
  loki_prometheus_rule_evaluation_failures_total: {
    message: "rule evaluations have failed",
    fix: "see lastError in /prometheus/api/v1/rules",
  },
  lokits_retention_unconfirmed: {
    message: "a shorter retention period, or a jump of the clock, is not applied yet",
    fix: "review it in the log, then set compactor.retention_confirm for one start",
  },
  loki_runtime_config_last_reload_successful: {
    message: "tenant overrides cannot be reloaded",
    fix: "correct runtime_config.file",
    healthyValue: 1,
    isError: true,
  },
  lokits_files_last_reload_successful: {
    message: "certificates or credentials cannot be reloaded",
    fix: "correct the file that the server's log names",
    healthyValue: 1,
    isError: true,
  },
};

/** A sample in the Prometheus text format, with its metric name and value. */
const SAMPLE_LINE = /^(\w+)(?:\{.*\})? (\S+)$/gm;

async function checkMetrics(client: Client, signal: AbortSignal): Promise<ProbeResult[]> {
  const response = await get(client, "/metrics", signal);
  if (!response.ok) return [await describeErrorResponse(response)];
  const results: ProbeResult[] = [];
  for (const [line, name, value] of (await response.text()).matchAll(SAMPLE_LINE)) {
    const symptom = SYMPTOMS_BY_METRIC[name!];
    if (symptom === undefined || Number(value) === (symptom.healthyValue ?? 0)) continue;
    const createResult = symptom.isError ? failure : warning;
    const reason = /\breason="(\w+)"/.exec(line)?.[1] ?? "";
    const setting = DISCARD_REASONS[reason]?.setting ?? /\bsetting="([\w.]+)"/.exec(line)?.[1];
    const fix = setting === undefined ? symptom.fix : `correct the sender, or change ${setting}`;
    results.push(createResult(`${symptom.message}: ${line}`, fix));
  }
  return results.length > 0 ? results : [ok("no rejections or failures since the start")];
}
