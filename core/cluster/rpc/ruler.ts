/** The messages in which rulers exchange the status of their groups. */
import { message, repeated } from "../../lib/bytes/proto-message.ts";
import {
  bool,
  bytes,
  double,
  int,
  nanoseconds,
  string,
  uint,
} from "../../lib/bytes/proto-scalars.ts";

const LABELS = repeated(message({ name: [1, bytes], value: [2, bytes] }));

/** Fields from 13 on are lokits extensions, which Loki ignores. */
export const RULE = message({
  expr: [1, string],
  record: [2, string],
  alert: [3, string],
  for: [4, nanoseconds],
  labels: [5, LABELS],
  annotations: [6, LABELS],
  keepFiringFor: [13, nanoseconds],
});

const ALERT = message({
  state: [1, string],
  labels: [2, LABELS],
  annotations: [3, LABELS],
  value: [4, double],
  activeAt: [5, nanoseconds],
  firedAt: [6, nanoseconds],
  resolvedAt: [7, nanoseconds],
  lastSentAt: [8, nanoseconds],
  validUntil: [9, nanoseconds],
});

export const RULES_REQUEST = message({
  filter: [1, uint],
  ruleName: [2, repeated(string)],
  ruleGroup: [3, repeated(string)],
  file: [4, repeated(string)],
  /** A lokits extension, which asks for the receivers instead of the groups. */
  wantsReceivers: [100, bool],
});

/** Also the stored format of a group in a bucket. Fields from 100 on are lokits extensions. */
export const RULE_GROUP = message({
  name: [1, string],
  namespace: [2, string],
  interval: [3, nanoseconds],
  rules: [4, repeated(RULE)],
  user: [6, string],
  options: [9, repeated(message({ type: [1, string], value: [2, bytes] }))],
  limit: [10, int],
  queryOffset: [100, nanoseconds],
  labels: [101, LABELS],
});

const ACTIVE_RULE = message({
  rule: [1, RULE],
  state: [2, string],
  health: [3, string],
  lastError: [4, string],
  alerts: [5, repeated(ALERT)],
  evaluationTimestamp: [6, nanoseconds],
  evaluationDuration: [7, nanoseconds],
});

const RECEIVER = message({
  kind: [1, string],
  address: [2, string],
  deliveredAtMs: [3, double],
  failedAtMs: [4, double],
  error: [5, string],
});

export const RULES_RESPONSE = message({
  groups: [
    1,
    repeated(
      message({
        group: [1, RULE_GROUP],
        activeRules: [2, repeated(ACTIVE_RULE)],
        evaluationTimestamp: [3, nanoseconds],
        evaluationDuration: [4, nanoseconds],
      }),
    ),
  ],
  receivers: [100, repeated(RECEIVER)],
});
