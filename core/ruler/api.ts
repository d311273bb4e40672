/** What the routes of rules do: groups in and out of the store, within the tenant's limits. */

import { Semaphore } from "../concurrency/semaphore.ts";
import { decodeTextFile } from "../config/decode-text-file.ts";
import { BadRequest, LimitExceeded } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type { RuleApi } from "../ports/rules.ts";
import { textSize } from "./evaluation/text-budget.ts";
import type { RuleGroup, StoredGroup } from "./rules/group.ts";
import { printGroup, printGroupLists } from "./rules/print.ts";
import { readPostedGroup } from "./rules/read.ts";
import type { TenantRuling } from "./settings.ts";
import { alertsJson, rulesJson, type TenantStatus } from "./status.ts";
import type { RuleStore } from "./store/store.ts";

export interface RuleApiParts {
  readonly store: RuleStore;
  tenantOf(tenant: Tenant): TenantRuling;
  status(tenant: Tenant, signal: AbortSignal): Promise<TenantStatus>;
  changed(): void;
}

/** The names are empty in Loki's text too, and Grafana looks for its end. */
const NO_GROUP = 'get rule group user="", namespace="", name="": group does not exist';

const GROUP_LABELS_MAX = 1 << 20;

const NOT_DECODED = "unable to decoded rule group";

export function ruleApi(parts: RuleApiParts): RuleApi {
  const { store, status, changed } = parts;
  // A change reads before it writes: a file with other groups, or how many there are.
  const changes = new Semaphore(1);
  return {
    async list(tenant, within) {
      const { groups, unread } = await store.read(tenant, within);
      if (unread[0] !== undefined) throw new BadRequest(unread[0].text);
      if (groups.length === 0) throw new BadRequest("no rule groups found", { status: 404 });
      const lists = new Map(groups.map(({ namespace }): [string, RuleGroup[]] => [namespace, []]));
      for (const group of groups) lists.get(group.namespace)!.push(group);
      return printGroupLists(lists);
    },
    async get(tenant, namespace, name) {
      const group = await store.get(tenant, namespace, name);
      if (group === undefined) throw new BadRequest(NO_GROUP, { status: 404 });
      return printGroup(group);
    },
    async set(tenant, namespace, body) {
      const group = { ...postedGroup(body), tenant, namespace };
      await changes.through(async () => {
        await checkLimits(group, parts);
        await store.set(group);
      });
      changed();
    },
    async remove(tenant, namespace, name) {
      await changes.through(() => store.remove(tenant, namespace, name));
      changed();
    },
    rules: async (tenant, filter, signal) => rulesJson(await status(tenant, signal), filter),
    alerts: async (tenant, signal) => alertsJson(await status(tenant, signal)),
  };
}

function postedGroup(body: Uint8Array): RuleGroup {
  const { groups, problems } = readPostedGroup(textOf(body));
  const limit = problems.find(({ isLimit }) => isLimit);
  if (limit !== undefined) throw new BadRequest(`${NOT_DECODED}: ${limit.text}`);
  if (problems.some(({ kind }) => kind !== "rule")) throw new BadRequest(NOT_DECODED);
  if (problems.length > 0) throw new BadRequest(problems.map(({ text }) => text).join(", "));
  const group = groups[0]!;
  if (textSize(group.labels) * group.rules.length > GROUP_LABELS_MAX) {
    throw new BadRequest(
      `the group's labels, copied to each of its rules, exceed the limit of ${GROUP_LABELS_MAX} characters`,
    );
  }
  return group;
}

function textOf(body: Uint8Array): string {
  try {
    return decodeTextFile("the body", body);
  } catch (cause) {
    throw new BadRequest(NOT_DECODED, { cause });
  }
}

async function checkLimits(
  { tenant, namespace, name, rules }: StoredGroup,
  { store, tenantOf }: RuleApiParts,
): Promise<void> {
  const { rulesMax, groupsMax } = tenantOf(tenant);
  if (rulesMax > 0 && rules.length > rulesMax) {
    throw new LimitExceeded(
      "ruler_max_rules_per_rule_group",
      `per-user rules per rule group limit (limit: ${rulesMax} actual: ${rules.length}) exceeded`,
    );
  }
  if (groupsMax <= 0) return;
  const { groups } = await store.read(tenant);
  if (
    groups.length < groupsMax ||
    groups.some((group) => group.namespace === namespace && group.name === name)
  )
    return;
  throw new LimitExceeded(
    "ruler_max_rule_groups_per_tenant",
    `per-user rule groups limit (limit: ${groupsMax} actual: ${groups.length + 1}) exceeded`,
  );
}
