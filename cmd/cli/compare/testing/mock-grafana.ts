/** The part of Grafana's HTTP API that a service account with the role Viewer can read. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

export const VIEWER_TOKEN = "glsa_viewer";
/** Small, so that a few items need several pages. */
const MAX_PAGE_SIZE = 2;
const V2_ROUTE = "/apis/dashboard.grafana.app/v2beta1/namespaces/default/dashboards/";

export interface GrafanaContent {
  /** By uid. A number is the status with which that dashboard fails. */
  readonly dashboards?: Record<string, object | number>;
  readonly libraryPanels?: Record<string, object>;
  readonly managedRules?: readonly object[];
  /** The rules of the Loki data source, whose uid is "logs". */
  readonly rulerRules?: readonly object[];
}

export async function startMockGrafana(content: GrafanaContent) {
  const requests: { method: string | undefined; headers: string }[] = [];
  const server = createServer(({ method, url = "", headers }, response) => {
    requests.push({ method, headers: JSON.stringify(headers) });
    const [status, body] =
      headers.authorization === `Bearer ${VIEWER_TOKEN}`
        ? respond(new URL(url, "http://grafana"), content)
        : [401, { message: "Unauthorized" }];
    response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    [Symbol.dispose]: () => void server.close(),
  };
}

function respond({ pathname, searchParams }: URL, content: GrafanaContent): [number, unknown] {
  const { dashboards = {}, libraryPanels = {}, managedRules = [], rulerRules } = content;
  const page = Number(searchParams.get("page") ?? 1);
  const getPage = <T>(all: T[]) => all.slice((page - 1) * MAX_PAGE_SIZE, page * MAX_PAGE_SIZE);
  switch (pathname) {
    case "/api/search": {
      const hit = { type: "dash-db", folderTitle: "Shop" };
      return [200, getPage(Object.keys(dashboards)).map((uid) => ({ ...hit, uid, title: uid }))];
    }
    case "/api/library-elements": {
      const all = Object.entries(libraryPanels).map(([uid, model]) => ({ uid, kind: 1, model }));
      const result = { totalCount: all.length, page, perPage: MAX_PAGE_SIZE };
      return [200, { result: { ...result, elements: getPage(all) } }];
    }
    case "/api/datasources":
    case "/api/v1/provisioning/alert-rules":
      return [403, { message: "Permission denied" }];
    case "/api/frontend/settings": {
      const Logs = { uid: "logs", name: "Logs", type: "loki" };
      const Metrics = { uid: "metrics", name: "Metrics", type: "prometheus" };
      return [200, { datasources: { Logs, Metrics } }];
    }
    case "/api/ruler/grafana/api/v1/rules": {
      const rules = managedRules.map((rule) => ({ expr: "", for: "1m", grafana_alert: rule }));
      return [200, { Shop: [{ name: "group", interval: "1m", rules }] }];
    }
    case "/api/ruler/logs/api/v1/rules":
      if (rulerRules) return [200, { rules: [{ name: "group", rules: rulerRules }] }];
      return [404, { message: "no rule groups found" }];
  }
  const [, route, uid = ""] = /^(.*\/)(.*)$/.exec(pathname)!;
  const dashboard = dashboards[decodeURIComponent(uid)] ?? 404;
  if (typeof dashboard === "number") return [dashboard, { message: "Failed to load dashboard" }];
  if (route === V2_ROUTE) return [200, { kind: "Dashboard", spec: dashboard }];
  if (route !== "/api/dashboards/uid/") return [404, { message: "Not found" }];
  if ("elements" in dashboard) return [406, { message: `use ${V2_ROUTE}${uid} instead` }];
  return [200, { meta: { canEdit: false }, dashboard }];
}
