/**
 * Exchanges the status of rule groups between rulers, over Loki's gRPC method `base.Ruler/Rules`.
 * Each ruler evaluates only some of the groups, so the one that serves a status request has to ask
 * the others.
 */

import { callUnary } from "../cluster/rpc/call.ts";
import { asTenant } from "../cluster/rpc/call-metadata.ts";
import { RULER } from "../cluster/rpc/methods.ts";
import type { PeerPool } from "../cluster/rpc/peer-pool.ts";
import type { RULES_REQUEST, RULES_RESPONSE } from "../cluster/rpc/ruler.ts";
import type { MessageInit, MessageOf } from "../lib/bytes/proto-message.ts";
import type { Tenant } from "../model/tenant.ts";
import { msToNs, nsToMs } from "../model/time.ts";
import { publicErrorMessage } from "./error-message.ts";
import { getAlertState } from "./evaluation/alert-state.ts";
import type { EvaluationTiming } from "./evaluation/group-state.ts";
import { getRuleIdentity } from "./rules/group.ts";
import { labelsFromProto, labelsToProto, ruleFromProto, ruleToProto } from "./rules/proto.ts";
import type { Sharding } from "./sharding.ts";
import {
  filterGroups,
  type GroupStatus,
  getRuleHealth,
  getRuleState,
  type TenantStatus,
} from "./status.ts";

const TIMEOUT_MS = 10_000;
/** Go's zero time. */
const ZERO_TIME = -62_135_596_800_000_000_000n;

export interface PeerDeps extends Pick<Sharding, "ring" | "instanceId"> {
  readonly peers: Pick<PeerPool, "getPeer">;
  readonly signal: AbortSignal;
}

/** Merges this ruler's groups with those of all others. An unreachable ruler adds a warning. */
export async function collectStatus(
  tenant: Tenant,
  local: readonly GroupStatus[],
  deps: PeerDeps,
): Promise<TenantStatus> {
  const { responses, warnings } = await callOtherRulers(tenant, {}, deps);
  return { groups: mergeGroups([...local, ...responses.flatMap(parseRulesResponse)]), warnings };
}

/** Returns what the other rulers know of the tenant's receivers. */
export async function collectReceivers(tenant: Tenant, deps: PeerDeps) {
  const { responses, warnings } = await callOtherRulers(tenant, { wantsReceivers: true }, deps);
  return { receivers: responses.flatMap(({ receivers }) => receivers), warnings };
}

async function callOtherRulers(
  tenant: Tenant,
  request: MessageInit<typeof RULES_REQUEST>,
  { ring, instanceId, peers, signal }: PeerDeps,
) {
  const warnings: string[] = [];
  const others = ring.healthy("write").filter(({ id }) => id !== instanceId);
  const responses = others.map(({ id, address }) =>
    callUnary(
      peers.getPeer(address),
      RULER.rules,
      request,
      asTenant(tenant, { signal, timeoutMs: TIMEOUT_MS }),
    ).catch((error) => {
      warnings.push(`unable to retrieve rules from ruler ${id}: ${publicErrorMessage(error)}`);
      return [];
    }),
  );
  return { responses: (await Promise.all(responses)).flat(), warnings };
}

/**
 * Merges reports of the same group, preferring the most recent. A group's rules may be spread over
 * several rulers, and two rulers may report the same rule during a handover.
 */
function mergeGroups(groups: readonly GroupStatus[]): GroupStatus[] {
  const byKey = new Map<string, GroupStatus>();
  for (const group of groups.toSorted((a, b) => (b.evaluatedAtMs ?? 0) - (a.evaluatedAtMs ?? 0))) {
    const key = JSON.stringify([group.namespace, group.name]);
    const merged = byKey.get(key) ?? { ...group, rules: [] };
    const seen = new Set(merged.rules.map(({ rule }) => getRuleIdentity(rule)));
    byKey.set(key, {
      ...merged,
      rules: [
        ...merged.rules,
        ...group.rules.filter(({ rule }) => !seen.has(getRuleIdentity(rule))),
      ],
    });
  }
  return [...byKey.values()];
}

/** Responds to another ruler with this ruler's groups of the tenant `user`. */
export function buildRulesResponse(
  user: Tenant,
  local: readonly GroupStatus[],
  request: MessageOf<typeof RULES_REQUEST>,
): MessageInit<typeof RULES_RESPONSE> {
  // `filter` is a protobuf enum: 0 selects all rules, 1 alerting rules and 2 recording rules.
  const type = ([undefined, "alert", "record"] as const)[request.filter];
  const toProtoTime = (ms: number | undefined) => (ms === undefined ? ZERO_TIME : msToNs(ms));
  const convertTiming = ({ evaluatedAtMs, tookMs }: EvaluationTiming) => ({
    evaluationTimestamp: toProtoTime(evaluatedAtMs),
    evaluationDuration: BigInt(Math.round(tookMs * 1e6)),
  });
  const groups = filterGroups(local, {
    type,
    files: request.file,
    groups: request.ruleGroup,
    names: request.ruleName,
  }).map((group) => ({
    group: {
      name: group.name,
      namespace: group.namespace,
      interval: msToNs(group.intervalMs),
      limit: group.limit,
      user,
    },
    ...convertTiming(group),
    activeRules: group.rules.map((status) => ({
      rule: ruleToProto(status.rule),
      state: status.rule.alert === "" ? "" : getRuleState(status),
      health: getRuleHealth(status),
      lastError: status.error,
      ...convertTiming(status),
      // The caller may serve a restricted reader, and the message has no field for the origin.
      alerts: status.alerts
        .filter((alert) => !alert.hasUnknownOrigin)
        .map((alert) => ({
          state: getAlertState(alert),
          value: alert.value,
          labels: labelsToProto(alert.labels),
          annotations: labelsToProto(alert.annotations),
          activeAt: toProtoTime(alert.activeAtMs),
          firedAt: toProtoTime(alert.firedAtMs),
          resolvedAt: ZERO_TIME,
          lastSentAt: toProtoTime(alert.sentAtMs),
          validUntil: ZERO_TIME,
        })),
    })),
  }));
  return { groups };
}

function parseRulesResponse({ groups }: MessageOf<typeof RULES_RESPONSE>): GroupStatus[] {
  const fromProtoTime = (ns = ZERO_TIME) => (ns === ZERO_TIME ? undefined : nsToMs(ns));
  const convertTiming = (timing: Omit<(typeof groups)[number], "group" | "activeRules">) => ({
    evaluatedAtMs: fromProtoTime(timing.evaluationTimestamp),
    tookMs: Number(timing.evaluationDuration ?? 0n) / 1e6,
  });
  return groups.map(({ group, activeRules, ...rest }) => ({
    name: group!.name,
    namespace: group!.namespace,
    limit: group!.limit,
    intervalMs: nsToMs(group!.interval ?? 0n),
    ...convertTiming(rest),
    rules: activeRules.map((status) => ({
      rule: ruleFromProto(status.rule!),
      error: status.lastError,
      ...convertTiming(status),
      alerts: status.alerts.map((alert) => ({
        labels: labelsFromProto(alert.labels),
        annotations: labelsFromProto(alert.annotations),
        value: alert.value,
        activeAtMs: fromProtoTime(alert.activeAt) ?? 0,
        firedAtMs: fromProtoTime(alert.firedAt),
      })),
    })),
  }));
}
