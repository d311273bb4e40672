/** Reads rules, library panels and dashboards from Grafana, with GET requests that a viewer may send. */
import { type Client, ResponseError } from "../../client/client.ts";
import { excerpt } from "../../client/response.ts";
import type { Progress } from "../../terminal/progress.ts";
import { describeError } from "./paced-server.ts";
import type { QueryCollector } from "./query-collector.ts";

interface Item {
  readonly uid: string;
  readonly type?: string;
  readonly name?: string;
  readonly title?: string;
  readonly folderTitle?: string;
}

const TIMEOUT_MS = 60_000;
const MAX_PAGES = 1000;

/** Throws if the dashboards cannot be listed. Any later failure is reported under its source. */
export async function readGrafana(
  client: Client,
  collector: QueryCollector,
  progress: Progress,
): Promise<void> {
  const hits = await listPages((page) =>
    get(client, "/api/search", { type: "dash-db", limit: "1000", page }),
  ).catch((cause) => {
    throw new Error(`--grafana ${client.baseUrl}: ${describeFailure(cause)}`, { cause });
  });
  const add = async (source: string, load: () => Promise<unknown>, { isOptional = false } = {}) => {
    try {
      collector.addDocument(source, await load());
    } catch (error) {
      const reason = `Grafana: ${describeFailure(error)}`;
      const isSkipped = isOptional || hasStatus(error, 403, 404);
      collector.addUnread(source, isSkipped ? { skipReason: reason } : { failure: reason });
    }
  };

  // Rules come first, so that --max-queries leaves out panels rather than alerts.
  await add("Grafana's rules", () => getManagedRules(client));
  let dataSources: Item[] = [];
  const loadDataSources = async () => {
    dataSources = await listDataSources(client);
  };
  await add("Rules of data sources", loadDataSources, { isOptional: true });
  for (const { uid, name = uid, type = "" } of dataSources) {
    collector.dataSourceTypes.set(uid, type).set(name, type);
    // A Loki without a ruler responds with an error.
    if (type === "loki")
      await add(`Rules of ${name}`, () => getRulerRules(client, uid), { isOptional: true });
  }
  await add("Library panels", () =>
    listPages(async (page) => {
      const body = await get(client, "/api/library-elements", { kind: "1", perPage: "100", page });
      return (body as { result?: { elements?: unknown } }).result?.elements;
    }),
  );
  for (const { uid, title = uid, folderTitle } of hits) {
    await add(folderTitle ? `${folderTitle}/${title}` : title, () => getDashboard(client, uid));
    progress.add({ bytes: 1, items: 1, totalBytes: hits.length });
  }
  progress.done();
}

/** Stops at a page with nothing new, because Grafana may return fewer items than were requested. */
async function listPages(getPage: (page: string) => Promise<unknown>): Promise<Item[]> {
  const items = new Map<string, Item>();
  for (let page = 1; page <= MAX_PAGES; page++) {
    const before = items.size;
    const list = await getPage(`${page}`);
    if (!Array.isArray(list)) throw new Error("the response is not a list from Grafana's API");
    for (const item of list) items.set(item.uid, item);
    if (items.size === before) return [...items.values()];
  }
  throw new Error(`the list has more than ${MAX_PAGES} pages`);
}

/** Every viewer may use the first route. The second needs more permissions in some releases. */
function getManagedRules(client: Client): Promise<unknown> {
  return get(client, "/api/ruler/grafana/api/v1/rules").catch((error) =>
    get(client, "/api/v1/provisioning/alert-rules").catch(() => Promise.reject(error)),
  );
}

/** Loki responds with 404 if it has no rule groups. */
function getRulerRules(client: Client, uid: string): Promise<unknown> {
  return get(client, `/api/ruler/${encodeURIComponent(uid)}/api/v1/rules`).catch((error) =>
    hasStatus(error, 404) ? undefined : Promise.reject(error),
  );
}

/** If the token may not list them, the settings of Grafana's own pages name them. */
async function listDataSources(client: Client): Promise<Item[]> {
  const list = await get(client, "/api/datasources").catch(async () => {
    const settings = await get(client, "/api/frontend/settings");
    return (settings as { datasources: unknown }).datasources;
  });
  return Object.values(list as Record<string, Item>).filter((item) => item?.uid);
}

async function getDashboard(client: Client, uid: string): Promise<unknown> {
  const body = await get(client, `/api/dashboards/uid/${encodeURIComponent(uid)}`).catch(
    (error) => {
      // For a dashboard in schema v2, the error names the route that serves it.
      const route = /\/apis\/dashboard\.grafana\.app\/\w+\/namespaces\/[\w-]+\/dashboards\//;
      const prefix = hasStatus(error, 406) && route.exec(error.body)?.[0];
      return prefix ? get(client, prefix + encodeURIComponent(uid)) : Promise.reject(error);
    },
  );
  const { dashboard, spec } = (body ?? {}) as { dashboard?: object; spec?: object };
  if (!(dashboard ?? spec)) throw new Error("the response has no dashboard");
  return dashboard ?? spec;
}

function get(client: Client, path: string, params: Record<string, string> = {}): Promise<unknown> {
  return client.get(path, new URLSearchParams(params), {
    headers: { Accept: "application/json" },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
}

function hasStatus(error: unknown, ...statuses: number[]): boolean {
  return error instanceof ResponseError && statuses.includes(error.status);
}

function describeFailure(error: unknown): string {
  if (!(error instanceof ResponseError)) return describeError(error).replace("Loki's JSON", "JSON");
  const hint = hasStatus(error, 401, 403)
    ? "; --grafana-token (GRAFANA_TOKEN) needs the role Viewer"
    : "";
  return `${excerpt(error.body)} (${error.status})${hint}`;
}
