/** Validates the labels and the policy of a pushed stream. */
import { utf8 } from "../../lib/bytes/text.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import type { Limits } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import { SERVICE_NAME } from "../codec/service-name.ts";
import type { Policies } from "./policies.ts";
import {
  duplicateName,
  MISSING_LABELS,
  missingEnforced,
  nameTooLong,
  policyBlocked,
  type Rejection,
  tooManyNames,
  valueTooLong,
} from "./rejections.ts";

/** Returns why the whole stream is rejected, or undefined if it is valid. */
export function validateLabels(
  labels: Labels,
  text: string,
  {
    limits,
    tenant,
    policies,
    nowMs,
  }: { limits: Limits; tenant: Tenant; policies: Policies; nowMs: number },
): Rejection | undefined {
  if (labels.length === 0) return MISSING_LABELS;
  const namesMax = limits.maxLabelNamesPerSeries;
  const count = countNames(labels, limits);
  if (namesMax > 0 && count > namesMax) return tooManyNames(text, count, namesMax);
  let before: string | undefined;
  for (const [name, value] of labels) {
    if (isLonger(name, limits.maxLabelNameLength)) return nameTooLong(text, name);
    if (isLonger(value, limits.maxLabelValueLength)) return valueTooLong(text, value);
    if (name === before) return duplicateName(text, name);
    before = name;
  }
  const policy = policies.match(labels);
  const missing = policies.enforced(policy).filter((label) => labelValue(labels, label) === "");
  if (missing.length > 0) return missingEnforced(text, missing, { tenant, policy });
  const untilMs = policies.blockedUntilMs(policy);
  if (untilMs <= nowMs) return undefined;
  const { blockIngestionStatusCode: status } = limits;
  return policyBlocked(policy, { tenant, untilMs, status });
}

/** A service name that we may have added ourselves does not count. */
function countNames(labels: Labels, limits: Limits): number {
  if (limits.discoverServiceName.length === 0) return labels.length;
  return labels.filter(([name]) => name !== SERVICE_NAME).length;
}

/** The limit is in UTF-8 bytes, of which a UTF-16 unit takes one to three. */
function isLonger(text: string, bytesMax: number): boolean {
  if (bytesMax === 0 || text.length * 3 <= bytesMax) return false;
  return text.length > bytesMax || utf8(text).length > bytesMax;
}
