/**
 * Converts rule groups to and from Loki's protobuf, which is used in the bucket and between rulers.
 */

import type { RULE, RULE_GROUP } from "../../cluster/rpc/ruler.ts";
import type { MessageInit, MessageOf } from "../../lib/bytes/proto-message.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { byName } from "../../lib/labels/labels.ts";
import type { Label, Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { Rule, StoredGroup } from "./group.ts";

type Pairs = MessageOf<typeof RULE>["labels"];

export function groupToProto(group: StoredGroup): MessageInit<typeof RULE_GROUP> {
  const { name, namespace, limit, queryOffsetMs } = group;
  return {
    name,
    namespace,
    limit,
    user: group.tenant,
    interval: msToNs(group.intervalMs),
    queryOffset: queryOffsetMs > 0 ? msToNs(queryOffsetMs) : undefined,
    labels: labelsToProto(group.labels),
    rules: group.rules.map(ruleToProto),
  };
}

export function groupFromProto(message: MessageOf<typeof RULE_GROUP>, tenant: Tenant): StoredGroup {
  const { name, namespace, limit } = message;
  return {
    name,
    namespace,
    limit,
    tenant,
    intervalMs: nsToMs(message.interval ?? 0n),
    queryOffsetMs: nsToMs(message.queryOffset ?? 0n),
    labels: labelsFromProto(message.labels),
    rules: message.rules.map(ruleFromProto),
  };
}

export function ruleToProto({ alert, record, expr, ...rule }: Rule): MessageInit<typeof RULE> {
  return {
    alert,
    record,
    expr,
    for: msToNs(rule.forMs),
    keepFiringFor: rule.keepFiringForMs > 0 ? msToNs(rule.keepFiringForMs) : undefined,
    labels: labelsToProto(rule.labels),
    annotations: labelsToProto(rule.annotations),
  };
}

export function ruleFromProto({ alert, record, expr, ...message }: MessageOf<typeof RULE>): Rule {
  return {
    alert,
    record,
    expr,
    forMs: nsToMs(message.for ?? 0n),
    keepFiringForMs: nsToMs(message.keepFiringFor ?? 0n),
    labels: labelsFromProto(message.labels),
    annotations: labelsFromProto(message.annotations),
  };
}

export function labelsToProto(labels: Labels): Pairs {
  return labels.map(([name, value]) => ({ name: utf8(name), value: utf8(value) }));
}

export function labelsFromProto(pairs: Pairs): Labels {
  return pairs.map(({ name, value }): Label => [fromUtf8(name), fromUtf8(value)]).sort(byName);
}
