/** The inputs and outputs of one evaluation of a rule group. */

import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { StoredGroup } from "../rules/group.ts";
import type { Alert, AlertState } from "./alert-state.ts";
import type { LinkSettings } from "./links.ts";
import type { EvaluateExpression, RunQuery } from "./queries.ts";
import type { TextBudget } from "./text-budget.ts";

export interface EvaluationSettings extends LinkSettings {
  readonly intervalMs: number;
  readonly resendMs: number;
  /** The longest ruler outage after which saved alerts are still restored. */
  readonly outageToleranceMs: number;
  /**
   * After a restart, a new alert is backdated from past data only if its rule's `for` is at least
   * this long.
   */
  readonly gracePeriodMs: number;
  readonly externalLabels: Labels;
  /** The default number of log lines to attach to an alert. */
  readonly sampleLines: number;
}

export interface EvaluationDeps {
  readonly runQuery: RunQuery;
  readonly evaluateExpression: EvaluateExpression;
  /**
   * Provides a version string that changes whenever the tenants' delete requests do. It is "" if
   * there are none.
   */
  readonly deletes?: { generation(tenants: readonly Tenant[]): Promise<string> } | undefined;
  readonly budget?: TextBudget;
  readonly settings: EvaluationSettings;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface EvaluationContext extends EvaluationDeps {
  readonly group: StoredGroup;
  readonly intervalMs: number;
  readonly timeMs: number;
  /** Queries are evaluated at `timeMs` minus this delay. */
  readonly delayMs: number;
}

export interface EvaluationResult {
  readonly notifications: readonly AlertNotification[];
  readonly points: readonly Point[];
}

/** A snapshot of an alert to be sent. */
export interface AlertNotification {
  readonly alert: Alert;
  readonly state: AlertState;
  readonly labels: Labels;
  readonly annotations: Labels;
  readonly startsAtMs: number;
  readonly endsAtMs: number;
  readonly generatorUrl: string;
  /**
   * Marks the resolution of an alert that is no longer evaluated. Alertmanager lets it expire, so
   * only a webhook receives this.
   */
  readonly isAbandoned?: boolean;
  /** Called when a webhook has accepted the notification, so that this can be persisted. */
  readonly onDelivered?: () => void;
  /** Whether another ruler has taken over the alert, and will send this to the webhook itself. */
  readonly isHandedOver?: () => boolean;
}

/** A sample to be sent by remote write. */
export interface Point {
  readonly labels: Labels;
  readonly timeMs: number;
  /** `stale` tells Prometheus that the series has ended. */
  readonly value: number | "stale";
}
