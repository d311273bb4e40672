/** Sends a test line to an empty server, and builds ready-to-use shipper configurations. */

import { setQuery } from "./actions.ts";
import { apiFetch, errorMessage } from "./api.ts";
import { shellQuote } from "./export-query.ts";
import { notify } from "./notice.ts";
import { LAST_HOUR, nowNs } from "./time-range.ts";
import { serverUrl, updateView, view } from "./view.ts";

const TEST_LABELS = { app: "hello" };

export async function sendTestLine(): Promise<void> {
  const values = [[String(nowNs()), "it works: this line came from the web UI"]];
  const body = JSON.stringify({ streams: [{ stream: TEST_LABELS, values }] });
  const headers = { "Content-Type": "application/json" };
  try {
    await apiFetch("loki/api/v1/push", { method: "POST", headers, body });
    updateView({ screen: "search", range: LAST_HOUR });
    setQuery('{app="hello"}');
  } catch (error) {
    notify(`not sent: ${errorMessage(error)}`);
  }
}

export interface ShipperSnippet {
  readonly name: string;
  readonly text: string;
}

/** Uses the URL of this page, so the snippets also work behind a proxy. */
export function buildShipperSnippets(): readonly ShipperSnippet[] {
  const server = serverUrl();
  const push = `${server}/loki/api/v1/push`;
  const { tenant } = view.value;
  const { hostname, port, protocol, pathname } = location;
  const isTls = protocol === "https:";
  const folder = pathname.replace(/\/$/, "");
  return [
    {
      name: "curl",
      text: `curl -H 'Content-Type: application/json'${tenant && ` -H ${shellQuote(`X-Scope-OrgID: ${tenant}`)}`} \\
  ${push} -d \\
  "{\\"streams\\":[{\\"stream\\":{\\"app\\":\\"hello\\"},
    \\"values\\":[[\\"$(date +%s)000000000\\",\\"it works\\"]]}]}"`,
    },
    {
      name: "A file",
      text: `npx lokits ingest --addr ${server}${tenant && ` --org-id ${shellQuote(tenant)}`} \\
  --label app=shop /var/log/shop/*.log`,
    },
    {
      name: "Alloy",
      text: `local.file_match "logs" {
  path_targets = [{"__path__" = "/var/log/*.log", "app" = "shop"}]
}
loki.source.file "logs" {
  targets    = local.file_match.logs.targets
  forward_to = [loki.write.lokits.receiver]
}
loki.write "lokits" {
  endpoint {
    url = "${push}"${tenant && `\n    tenant_id = "${tenant}"`}
  }
}`,
    },
    {
      name: "Fluent Bit",
      text: `[OUTPUT]
    name    loki
    match   *
    host    ${hostname}
    port    ${port || (isTls ? 443 : 80)}
    tls     ${isTls ? "on" : "off"}
    uri     ${folder}/loki/api/v1/push
    labels  app=shop${tenant && `\n    tenant_id ${tenant}`}`,
    },
    {
      name: "Vector",
      text: `[sinks.lokits]
type = "loki"
inputs = ["shop"]
endpoint = "${server}"
encoding.codec = "text"
labels.app = "shop"${tenant && `\ntenant_id = "${tenant}"`}`,
    },
    {
      name: "Docker",
      text: `docker plugin install grafana/loki-docker-driver:latest --alias loki --grant-all-permissions
docker run --log-driver=loki --log-opt loki-url=${push}${tenant && ` --log-opt loki-tenant-id=${shellQuote(tenant)}`} nginx`,
    },
    {
      name: "OpenTelemetry",
      text: `exporters:
  otlphttp/lokits:
    endpoint: ${server}/otlp${tenant && `\n    headers: {X-Scope-OrgID: ${tenant}}`}
service:
  pipelines:
    logs: {receivers: [otlp], exporters: [otlphttp/lokits]}`,
    },
  ];
}
