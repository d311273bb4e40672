/** Collects the queries of dashboards, rules and query logs, which it recognizes by their content. */
import { gunzipSync } from "node:zlib";
import { parseAllDocuments } from "yaml";
import type { ComparedQuery } from "./compared-query.ts";
import { isDashboard, readDashboard } from "./dashboard.ts";
import { readQueryLog } from "./query-log.ts";
import { isGrafanaRule, readRule } from "./rule.ts";

const MAX_YAML_CHARS = 16 << 20;
/** Dashboards and rule groups may be wrapped in an API response or in Kubernetes objects. */
const MAX_WRAPPING_DEPTH = 12;
/** The fields with which the Grafana operator's resources refer to content elsewhere. */
const EXTERNAL_FIELDS = ["url", "grafanaCom", "jsonnet", "jsonnetLib", "configMapRef"];
const HAS_RULES = /^[ -]*rules:/m;

interface Wrapper {
  readonly kind?: unknown;
  readonly metadata?: { readonly name?: string };
  readonly spec?: { readonly uid?: string };
  readonly uid?: string | undefined;
  readonly model?: unknown;
  readonly targets?: unknown;
  readonly rules?: unknown;
  /** The library panels of a dashboard that was exported for sharing. */
  readonly __elements?: unknown;
}

export class QueryCollector {
  readonly dataSourceTypes = new Map<string, string>();
  /** They run last, because a dashboard can precede its library panels. */
  readonly #readers: { source: string; read: () => ComparedQuery[] }[] = [];
  readonly #libraryPanels = new Map<string, unknown>();
  readonly #standalonePanels: { source: string; uid: string; model: unknown }[] = [];
  readonly #usedPanels = new Set<string>();

  /** A file without queries gives one skipped entry, so that none is ignored silently. */
  addFile(source: string, text: string): void {
    const count = () => this.#readers.length + this.#standalonePanels.length;
    const before = count();
    const logged = readQueryLog(text, source);
    if (logged.length > 0) this.#readers.push({ source, read: () => logged });
    else this.#addText(source, () => text, 0);
    const skipReason = "it has no dashboard queries, rules or lines of a query log";
    if (count() === before) this.addUnread(source, { skipReason });
  }

  addUnread(source: string, cause: { skipReason: string } | { failure: string }): void {
    this.#readers.push({ source, read: () => [{ source, text: "", ...cause }] });
  }

  /** `outerUid` is that of the enclosing resource. */
  addDocument(source: string, value: unknown, depth = 0, outerUid?: string): void {
    if (typeof value !== "object" || value === null || depth > MAX_WRAPPING_DEPTH) return;
    const { uid: ownUid, model, targets, rules, __elements }: Wrapper = value;
    const uid = outerUid ?? ownUid;
    if (isDashboard(value)) {
      this.addDocument(source, __elements, depth + 1);
      this.#readers.push({ source, read: () => this.#readDashboard(source, value) });
    } else if (isGrafanaRule(value) || (Array.isArray(rules) && !rules.some(isRuleContainer))) {
      for (const rule of Array.isArray(rules) ? rules : [value])
        this.#readers.push({
          source,
          read: () => readRule(rule ?? {}, source, this.dataSourceTypes),
        });
    } else if ((uid && model) || (Array.isArray(targets) && targets.some((item) => item?.expr))) {
      this.#libraryPanels.set(uid ?? source, model ?? value);
      this.#standalonePanels.push({ source, uid: uid ?? source, model: model ?? value });
    } else this.#addChildren(source, value, depth + 1);
  }

  finish(): ComparedQuery[] {
    const queries = this.#readers.flatMap(({ source, read }) => readOrSkip(source, read));
    const unused = this.#standalonePanels.filter(({ uid }) => !this.#usedPanels.has(uid));
    return queries.concat(
      unused.flatMap(({ source, model }) =>
        readOrSkip(source, () => this.#readDashboard(source, { panels: [model] })),
      ),
    );
  }

  #addChildren(file: string, wrapper: Wrapper, depth: number): void {
    const { kind, metadata, spec, uid } = wrapper;
    const isResource = kind === "GrafanaDashboard" || kind === "GrafanaLibraryPanel";
    const source = isResource && metadata?.name ? `${file}: ${metadata.name}` : file;
    const field =
      isResource && Object.keys(spec ?? {}).find((key) => EXTERNAL_FIELDS.includes(key));
    if (field)
      this.addUnread(source, { skipReason: `spec.${field} is not followed; see --grafana` });
    for (const [key, child] of Object.entries(wrapper)) {
      // ConfigMaps, Helm values and the operator's resources hold whole files as strings.
      if (typeof child !== "string") this.addDocument(source, child, depth);
      else if (key === "gzipJson" || /\.(json|ya?ml)\.gz$/.test(key))
        this.#addText(`${source}: ${key}`, () => decompress(child), depth, uid);
      else if (key === "json") this.#addText(source, () => child, depth, uid);
      else if (/\.(json|ya?ml)$/.test(key) || HAS_RULES.test(child) || hasPanels(key, child))
        this.#addText(`${source}: ${key}`, () => child, depth);
    }
  }

  #addText(source: string, getText: () => string, depth: number, uid?: string): void {
    try {
      for (const document of parseDocuments(getText(), source))
        this.addDocument(source, document, depth, uid);
    } catch (error) {
      this.addUnread(source, { skipReason: describeUnreadable(error) });
    }
  }

  #readDashboard(source: string, dashboard: object): ComparedQuery[] {
    const queries = readDashboard(dashboard, source, {
      types: this.dataSourceTypes,
      getLibraryPanel: (uid) => {
        this.#usedPanels.add(uid);
        return this.#libraryPanels.get(uid);
      },
    });
    if (queries.length > 0) return queries;
    return [{ source, text: "", skipReason: "it has no LogQL queries", isForeign: true }];
  }
}

export function describeUnreadable(error: unknown): string {
  return `it cannot be read: ${(error as Error).message.split("\n", 1)[0]}`;
}

function readOrSkip(source: string, read: () => ComparedQuery[]): ComparedQuery[] {
  try {
    return read();
  } catch (error) {
    return [{ source, text: "", skipReason: describeUnreadable(error) }];
  }
}

/** A namespace or folder can itself be called "rules". */
function isRuleContainer(item: Wrapper | null): boolean {
  return Array.isArray(item?.rules);
}

/** A key with a slash is an annotation, such as kubectl's copy of the whole object. */
function hasPanels(key: string, text: string): boolean {
  return !key.includes("/") && /^\s*\{/.test(text) && text.includes('"panels"');
}

function decompress(base64: string): string {
  return gunzipSync(Buffer.from(base64, "base64"), { maxOutputLength: MAX_YAML_CHARS }).toString();
}

function* parseDocuments(text: string, source: string): Generator<unknown> {
  try {
    return yield JSON.parse(text);
  } catch (error) {
    if (/\.json$/i.test(source)) throw error;
  }
  if (!/\.ya?ml$/i.test(source) && !HAS_RULES.test(text)) return;
  if (text.length > MAX_YAML_CHARS) throw new Error(`over ${MAX_YAML_CHARS >> 20} MiB of YAML`);
  const documents = [...parseAllDocuments(text, { merge: true, logLevel: "error" })];
  for (const document of documents) if (document.errors.length === 0) yield document.toJS();
  const [cause] = documents.flatMap(({ errors }) => errors);
  if (cause === undefined) return;
  const isTemplate = /^\s*\{\{|\.(Values|Release)\./m.test(text);
  throw isTemplate ? new Error("render it with helm template first", { cause }) : cause;
}
