/** The server status screen: ingestion rates, rejected lines, modules, and the ring. */
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { apiFetch, errorMessage, getJson, post } from "../state/api.ts";
import { fetchServerMetrics, type ServerMetrics } from "../state/server-metrics.ts";
import { hasMultipleTenants, session } from "../state/session.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount } from "../text/format-number.ts";
import { formatDuration } from "../text/format-time.ts";
import { Button, ErrorMessage, Switch } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { useInterval } from "../view/use-interval.ts";
import { AsyncContent, Card, reportOutcome, Stats, Table } from "./components.tsx";
import { ShipperSnippets, TestLineButton } from "./onboarding.tsx";
import { formatAge, Sources } from "./sources.tsx";

const REFRESH_MS = 3000;

export function ServerScreen() {
  // The server gives a user with selectors no metrics of the tenant.
  const seesTenant = !session.value?.selectors;
  const refreshCount = useSignal(0);
  const autoRefresh = useSignal(true);
  const previousMetrics = useRef<ServerMetrics>(undefined);
  const ready = useAsync(
    (signal) => fetchText("ready", signal).catch(errorMessage),
    [refreshCount.value],
  ).value;
  const metrics = useAsync(
    async (signal) => {
      const previous = previousMetrics.current;
      const now = await fetchServerMetrics(signal);
      previousMetrics.current = now;
      const ratePerSecond = (key: "lines" | "bytes") =>
        Math.round(
          (1000 * Math.max(0, now[key] - previous![key])) /
            (now.fetchedAtMs - previous!.fetchedAtMs),
        );
      return {
        ...now,
        rates: previous && { lines: ratePerSecond("lines"), bytes: ratePerSecond("bytes") },
      };
    },
    [refreshCount.value],
  );
  useInterval(() => refreshCount.value++, metrics.isFresh && autoRefresh.value ? REFRESH_MS : 0);
  return (
    <>
      <Card
        title={session.value!.version}
        actions={
          <>
            <Switch state={autoRefresh}>Refresh</Switch>
            {ready && <span class={ready === "ready" ? "badge" : "badge error"}>{ready}</span>}
          </>
        }
      >
        <AsyncContent result={metrics}>
          {({ rates, lines, streams, memoryBytes, fetchedAtMs, startedMs }) => (
            <Stats
              values={{
                ...(seesTenant && {
                  "Lines per second": rates ? formatCount(rates.lines) : "…",
                  "Bytes per second": rates ? formatBytes(rates.bytes) : "…",
                  "Lines since startup": formatCount(lines),
                  "Streams in memory": formatCount(streams),
                }),
                Memory: formatBytes(memoryBytes),
                Uptime: startedMs > 0 && formatDuration(fetchedAtMs - startedMs),
              }}
            />
          )}
        </AsyncContent>
      </Card>
      <Card title="Sources">
        <Sources refreshCount={refreshCount.value} />
      </Card>
      <Card title="Rejected lines" actions={<TestLineButton />}>
        {!seesTenant && (
          <p class="muted">Only users who can read the whole tenant see its rejections.</p>
        )}
        {seesTenant && metrics.value && <RejectionTable metrics={metrics.value} />}
        {seesTenant && metrics.value && <RefusalTable metrics={metrics.value} />}
        <details>
          <summary>How to send logs</summary>
          <div class="stack">
            <ShipperSnippets />
          </div>
        </details>
      </Card>
      <ModulesCard refreshCount={refreshCount.value} />
      <OperationsCard />
    </>
  );
}

function RejectionTable({ metrics: { rejected, refused } }: { metrics: ServerMetrics }) {
  if (rejected.length === 0)
    return refused.length === 0 ? <p>None since this process started.</p> : null;
  return (
    <Table
      name="Rejected lines by reason"
      headers={["Reason", "#Lines", "Setting"]}
      rows={rejected.map(({ reason, lines, setting, tenant }) => [
        <>
          {reason} {hasMultipleTenants() && <small>{tenant}</small>}
        </>,
        <b>{formatCount(lines)}</b>,
        <code>{setting}</code>,
      ])}
    />
  );
}

function RefusalTable({ metrics: { refused } }: { metrics: ServerMetrics }) {
  if (refused.length === 0) return null;
  return (
    <>
      <Table
        name="Refused pushes by status"
        headers={["Status", "#Pushes", "Setting"]}
        rows={refused.map(({ status, reason, pushes, setting }) => [
          `${status}: ${reason}`,
          <b>{formatCount(pushes)}</b>,
          <code>{setting}</code>,
        ])}
      />
      <small>The server's log has the full error of each kind, once a minute.</small>
    </>
  );
}

const fetchText = async (path: string, signal: AbortSignal) =>
  (await (await apiFetch(path, { signal })).text()).trim();

function ModulesCard({ refreshCount }: { refreshCount: number }) {
  // Each line of the response has the form `name => state`.
  const modules = useAsync(
    async (signal) =>
      (await fetchText("services", signal)).split("\n").map((line) => line.split(" => ")),
    [refreshCount],
  );
  const ring = useAsync(
    (signal) =>
      getJson<{ shards: Record<"id" | "state" | "address" | "timestamp", string>[] }>(
        "ring",
        signal,
      ),
    [refreshCount],
  );
  const running = modules.value?.filter(([, state]) => state === "Running").length;
  return (
    <Card
      title="Components"
      actions={
        modules.value && (
          <small>
            {running} of {modules.value.length} running
          </small>
        )
      }
    >
      <AsyncContent result={modules}>
        {(all) => (
          <div class="row">
            {all.map(([name, state]) => (
              <span key={name} class={state === "Running" ? "badge" : "badge warn"}>
                {name}
                {state !== "Running" && `: ${state}`}
              </span>
            ))}
          </div>
        )}
      </AsyncContent>
      {ring.value && (
        <Table
          name="Ring members"
          headers={["Member", "Address", "State", "#Heartbeat"]}
          rows={ring.value.shards.map(({ id, address, state, timestamp }) => [
            abbreviate(id),
            <code>{abbreviate(address)}</code>,
            state.toLowerCase(),
            formatAge(timestamp),
          ])}
        />
      )}
    </Card>
  );
}

function OperationsCard() {
  const errorText = useSignal("");
  const refreshCount = useSignal(0);
  // The current level is the last word of the response's message.
  const level = useAsync(
    (signal) => getJson<{ message: string }>("log_level", signal),
    [refreshCount.value],
  );
  const setLevel = async (log_level: string) => {
    await reportOutcome(post("log_level", { log_level }), `log level is ${log_level}`, errorText);
    refreshCount.value++;
  };
  return (
    <Card title="Administration">
      {session.value!.tenants.admin.includes("*") ? (
        <div class="row">
          <label class="row">
            Log level
            <select
              value={level.value?.message.split(" ").at(-1)}
              onChange={({ currentTarget }) => setLevel(currentTarget.value)}
            >
              {["debug", "info", "warn", "error"].map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          </label>
          <Button
            icon="hardDrive"
            onClick={() => reportOutcome(post("flush", {}), "flush started", errorText)}
          >
            Flush
          </Button>
        </div>
      ) : (
        <p>
          This requires the permission <code>admin</code> for all tenants.
        </p>
      )}
      <ErrorMessage text={errorText.value} />
      <small>
        Available only from localhost, unless <code>server.admin_routes</code> allows remote access.
      </small>
    </Card>
  );
}
