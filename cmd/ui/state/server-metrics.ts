/**
 * Reads ingestion and process statistics from `/metrics`. They cover only the selected tenants, and
 * only the server process that handles the request.
 */
import { DISCARD_REASONS } from "../../../core/model/discard-reasons.ts";
import { apiFetch } from "./api.ts";
import { view } from "./view.ts";

export interface Rejection {
  readonly tenant: string;
  readonly lines: number;
  readonly reason: string;
  /** The setting that controls the limit; "" if no setting is known for this reason. */
  readonly setting: string;
}

/** The pushes of all tenants that got one status. */
export interface Refusal {
  readonly status: string;
  readonly pushes: number;
  readonly reason: string;
  readonly setting: string;
}

export interface ServerMetrics {
  readonly fetchedAtMs: number;
  readonly startedMs: number;
  readonly lines: number;
  readonly bytes: number;
  readonly streams: number;
  readonly memoryBytes: number;
  /** For how long uploads to the object store have been failing; 0 while they work. */
  readonly storeOutageMs: number;
  readonly rejected: readonly Rejection[];
  readonly refused: readonly Refusal[];
}

const STATUS_DESCRIPTIONS: Readonly<Record<string, string>> = {
  200: "some OpenTelemetry records are invalid",
  400: "invalid lines, labels or body",
  401: "no valid credential or tenant",
  403: "no permission to write",
  413: "too large",
  429: "over a limit",
  503: "short of memory, disk space or ingesters",
};

export async function fetchServerMetrics(signal: AbortSignal): Promise<ServerMetrics> {
  const text = await (await apiFetch("metrics", { signal, keepsSignIn: true })).text();
  const listSamples = (name: string) =>
    parseSamples(text, name).filter(({ tenant }) => tenant === "" || isSelectedTenant(tenant));
  const sum = (name: string) => listSamples(name).reduce((total, { value }) => total + value, 0);
  const rejected = listSamples("loki_discarded_samples_total").map(({ tenant, reason, value }) => {
    const { description = reason.replaceAll("_", " "), setting = "" } =
      DISCARD_REASONS[reason] ?? {};
    return { tenant, lines: value, reason: description, setting };
  });
  const refused = listSamples("lokits_push_errors_total").map(({ status, setting, value }) => ({
    status,
    pushes: value,
    reason: STATUS_DESCRIPTIONS[status] ?? "failed",
    setting,
  }));
  return {
    fetchedAtMs: Date.now(),
    startedMs: 1000 * sum("process_start_time_seconds"),
    lines: sum("lokits_accepted_lines_total"),
    bytes: sum("lokits_accepted_bytes_total"),
    streams: sum("loki_ingester_memory_streams"),
    memoryBytes: sum("process_resident_memory_bytes"),
    storeOutageMs: 1000 * sum("lokits_ingester_store_outage_seconds"),
    rejected: rejected.filter(({ lines }) => lines > 0).sort((a, b) => b.lines - a.lines),
    refused: refused.sort((a, b) => b.pushes - a.pushes),
  };
}

/** Parses the lines of one metric, such as `name{reason="rate_limited",tenant="shop"} 12`. */
function parseSamples(text: string, metricName: string) {
  const sampleLine = new RegExp(`^${metricName}(\\{.*\\})? (\\S+)$`, "gm");
  return Array.from(text.matchAll(sampleLine), ([, labels = "", value]) => ({
    tenant: /\btenant="([^"]*)"/.exec(labels)?.[1] ?? "",
    reason: /\breason="([^"]*)"/.exec(labels)?.[1] ?? "",
    status: /\bstatus="([^"]*)"/.exec(labels)?.[1] ?? "",
    setting: /\bsetting="([^"]*)"/.exec(labels)?.[1] ?? "",
    value: Number(value),
  }));
}

function isSelectedTenant(tenant: string): boolean {
  const selected = view.value.tenant;
  return selected === "" || selected === "*" || selected.split("|").includes(tenant);
}
