/** Implements the rules API: reads and writes groups in the store, within the tenant's limits. */

import { decodeTextFile } from "../config/decode-text-file.ts";
import { Semaphore } from "../lib/concurrency/semaphore.ts";
import { BadRequest, LimitExceeded } from "../model/errors.ts";
import type { LabelPolicy } from "../model/label-policy.ts";
import type { Tenant } from "../model/tenant.ts";
import type { RuleApi } from "../ports/rules.ts";
import { textSize } from "./evaluation/text-budget.ts";
import type { RuleGroup, StoredGroup } from "./rules/group.ts";
import { readPostedGroup } from "./rules/parse.ts";
import { printGroup, printGroupLists } from "./rules/print.ts";
import { restrictGroup } from "./rules/restrict.ts";
import type { TenantRulerSettings } from "./settings.ts";
import { alertsJson, restrictStatus, rulesJson, type TenantStatus } from "./status.ts";
import { mergeRules, type RuleStore } from "./store/store.ts";

export interface RuleApiDeps extends Pick<RuleApi, "receivers" | "sendTest"> {
  readonly store: RuleStore;
  getTenantSettings(tenant: Tenant): TenantRulerSettings;
  status(tenant: Tenant, signal: AbortSignal): Promise<TenantStatus>;
  /** Called after a group has been written or deleted. */
  onChange(): void;
}

/**
 * Loki's error for a missing group, including its empty names. Grafana matches the end of this
 * text.
 */
const GROUP_NOT_FOUND_MESSAGE =
  'get rule group user="", namespace="", name="": group does not exist';

const MAX_GROUP_LABEL_CHARS = 1 << 20;

/** Loki's message for an unparsable group, including its typo. */
const DECODE_ERROR_MESSAGE = "unable to decoded rule group";

export function createRuleApi(deps: RuleApiDeps): RuleApi {
  const { store, onChange, receivers, sendTest } = deps;
  const getStatus = async (tenant: Tenant, policy: LabelPolicy | undefined, signal: AbortSignal) =>
    restrictStatus(await deps.status(tenant, signal), policy?.get(tenant));
  // Changes are serialised because each first reads the file's other groups or the group count.
  const writeLock = new Semaphore(1);
  return {
    receivers,
    sendTest,
    async list(tenant, namespaceFilter) {
      const reads = [namespaceFilter].flat().map((namespace) => store.read(tenant, namespace));
      const { groups, errors } = mergeRules(await Promise.all(reads));
      if (errors[0] !== undefined) throw new BadRequest(errors[0].text);
      if (groups.length === 0) throw new BadRequest("no rule groups found", { status: 404 });
      const lists = new Map(groups.map(({ namespace }): [string, RuleGroup[]] => [namespace, []]));
      for (const group of groups) lists.get(group.namespace)!.push(group);
      return printGroupLists(lists);
    },
    async get(tenant, namespace, name) {
      const group = await store.get(tenant, namespace, name);
      if (group === undefined) throw new BadRequest(GROUP_NOT_FOUND_MESSAGE, { status: 404 });
      return printGroup(group);
    },
    async set(tenant, namespace, body, options) {
      const group = {
        ...restrictGroup(parsePostedGroup(body, options), options?.permitted),
        tenant,
        namespace,
      };
      await writeLock.run(async () => {
        await checkLimits(group, deps);
        await store.set(group);
      });
      onChange();
      return group.name;
    },
    async remove(tenant, namespace, name) {
      await writeLock.run(() => store.remove(tenant, namespace, name));
      onChange();
    },
    rules: async (tenant, filter, signal) =>
      rulesJson(await getStatus(tenant, filter.policy, signal), filter),
    alerts: async (tenant, filter, signal) =>
      alertsJson(await getStatus(tenant, filter.policy, signal)),
  };
}

function parsePostedGroup(body: Uint8Array, { isStrict = false } = {}): RuleGroup {
  const { groups, problems } = readPostedGroup(decodeBody(body), { isStrict });
  if (isStrict && problems.length > 0)
    throw new BadRequest(problems.map(({ line, text }) => `line ${line}: ${text}`).join("\n"));
  const limit = problems.find(({ isLimit }) => isLimit);
  if (limit !== undefined) throw new BadRequest(`${DECODE_ERROR_MESSAGE}: ${limit.text}`);
  // Only problems with the rules themselves are reported in detail.
  if (problems.some(({ kind }) => kind !== "rule")) throw new BadRequest(DECODE_ERROR_MESSAGE);
  if (problems.length > 0) throw new BadRequest(problems.map(({ text }) => text).join(", "));
  const group = groups[0]!;
  if (textSize(group.labels) * group.rules.length > MAX_GROUP_LABEL_CHARS) {
    throw new BadRequest(
      `the group's labels, copied to each of its rules, exceed the limit of ${MAX_GROUP_LABEL_CHARS} characters`,
    );
  }
  return group;
}

function decodeBody(body: Uint8Array): string {
  try {
    return decodeTextFile("the body", body);
  } catch (cause) {
    throw new BadRequest(DECODE_ERROR_MESSAGE, { cause });
  }
}

async function checkLimits(
  { tenant, namespace, name, rules }: StoredGroup,
  { store, getTenantSettings }: RuleApiDeps,
): Promise<void> {
  const { maxRulesPerGroup, maxGroups } = getTenantSettings(tenant);
  if (maxRulesPerGroup > 0 && rules.length > maxRulesPerGroup) {
    throw new LimitExceeded(
      "ruler_max_rules_per_rule_group",
      `per-user rules per rule group limit (limit: ${maxRulesPerGroup} actual: ${rules.length}) exceeded`,
    );
  }
  if (maxGroups <= 0) return;
  const { groups } = await store.read(tenant);
  if (
    groups.length < maxGroups ||
    groups.some((group) => group.namespace === namespace && group.name === name)
  )
    return;
  throw new LimitExceeded(
    "ruler_max_rule_groups_per_tenant",
    `per-user rule groups limit (limit: ${maxGroups} actual: ${groups.length + 1}) exceeded`,
  );
}
