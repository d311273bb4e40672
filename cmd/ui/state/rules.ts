/** The client of the ruler's API: the state of all rules, and rule groups as YAML. */
import { withoutStaleSearch } from "./alert-rule.ts";
import { ApiError, apiFetch, getJson } from "./api.ts";
import type { LabelMap } from "./line.ts";
import { hasAccess, hasMultipleTenants, session, settingToEnable } from "./session.ts";

export interface GroupId {
  readonly namespace: string;
  readonly name: string;
}

export interface Alert {
  readonly labels: LabelMap;
  readonly annotations: LabelMap;
  readonly state: string;
  readonly activeAt: string;
  readonly value: string;
}

export interface Rule {
  readonly name: string;
  readonly query: string;
  readonly labels: LabelMap;
  readonly annotations?: LabelMap;
  /** Absent from recording rules. */
  readonly state?: string;
  readonly alerts?: readonly Alert[];
  /** It is "unknown" until the first evaluation. */
  readonly health: string;
  readonly lastError?: string;
  readonly lastEvaluation: string;
}

/** The rule states, in the order in which rules are listed. */
const STATES = ["firing", "error", "pending", "not evaluated yet", "inactive", "recording"];

export async function loadRules(signal: AbortSignal) {
  const { data, warnings = [] } = await getJson<{
    data: { groups: { name: string; file: string; rules: Rule[] }[] };
    warnings?: string[];
  }>("prometheus/api/v1/rules", signal);
  const rules = data.groups.flatMap(({ name, file, rules }) =>
    rules.map((rule) => ({
      ...rule,
      group: { namespace: file, name },
      state: describeState(rule),
    })),
  );
  return {
    warnings,
    emptyGroups: data.groups.flatMap(({ name, file, rules }) =>
      rules.length === 0 ? { namespace: file, name } : [],
    ),
    rules: rules.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state)),
  };
}

function describeState({ state, health, lastError }: Rule): string {
  if (lastError && state !== "firing") return "error";
  // The API calls a new rule inactive even if its condition is met.
  if (state === "inactive" && health === "unknown") return "not evaluated yet";
  return state ?? "recording";
}

/** Returns the namespace for the alerts that the user creates. */
export function chooseNamespace(): string {
  return (!hasAccess("admin") && session.value?.rule_namespaces?.[0]) || "web-ui";
}

/** Returns why the user cannot change rules, or undefined if they can. */
export function explainReadOnlyRules(namespace = chooseNamespace()): string | undefined {
  const setting = settingToEnable("rule_editing");
  if (setting) return `This server does not accept changes to rules: see the setting ${setting}.`;
  if (hasMultipleTenants()) return "Select a single tenant to change its rules.";
  return hasAccess("admin") || session.value?.rule_namespaces?.includes(namespace)
    ? undefined
    : "To change rules you need the permission admin for this tenant, or rule_namespaces.";
}

export async function fetchGroup({ namespace, name }: GroupId): Promise<string> {
  return await (await apiFetch(rulesPath(namespace, name))).text();
}

/** Throws if the group exists, because the API would replace it. */
export async function createGroup(group: GroupId, yaml: string): Promise<void> {
  const existing = await fetchGroup(group).catch((error) => {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
  });
  if (existing !== undefined)
    throw new Error(`An alert named ${group.name} exists. Choose another name.`);
  await postGroup(group, yaml);
}

/**
 * Saves the edited YAML of a group. Throws if the edit renames the group, or if the server's copy
 * is no longer `original`, the YAML that the user started from.
 */
export async function updateGroup(group: GroupId, original: string, edited: string): Promise<void> {
  // The API would store a renamed group beside the old one, and both would send alerts.
  const nameLine = original.split("\n", 1)[0]!;
  if (!edited.split("\n").includes(nameLine))
    throw new Error(`A group cannot be renamed. Keep the line "${nameLine}".`);
  // The server does not list an empty group to a user with selectors, who could then not delete it.
  if (!/\b(alert|record)["']?\s*:/.test(edited))
    throw new Error("The group has no rules. Use Delete to remove it.");
  if ((await fetchGroup(group)) !== original)
    throw new Error(
      "Someone else has changed this group. Copy your text and open the group again.",
    );
  await postGroup(group, withoutStaleSearch(original, edited));
}

export async function deleteGroup({ namespace, name }: GroupId): Promise<void> {
  await apiFetch(rulesPath(namespace, name), { method: "DELETE" });
}

async function postGroup({ namespace }: GroupId, body: string): Promise<void> {
  const headers = { "Content-Type": "application/yaml" };
  await apiFetch(`${rulesPath(namespace)}?strict=true`, { method: "POST", headers, body });
}

/** The API decodes names twice, as Loki's does. */
function rulesPath(...names: string[]): string {
  // A browser would resolve `..` as a path.
  const segments = names.map((name) =>
    encodeURIComponent(encodeURIComponent(name).replace(/^\./, "%2E")),
  );
  return `loki/api/v1/rules/${segments.join("/")}`;
}
