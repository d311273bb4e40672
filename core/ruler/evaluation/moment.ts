/** One evaluation of a group: what its rules are given, and what comes of it. */

import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { StoredGroup } from "../rules/group.ts";
import type { Alert, AlertState } from "./alerts.ts";
import type { LinkSettings } from "./links.ts";
import type { AskQuery, Measure } from "./queries.ts";
import type { TextBudget } from "./text-budget.ts";

export interface EvaluationSettings extends LinkSettings {
  readonly intervalMs: number;
  readonly resendMs: number;
  readonly outageToleranceMs: number;
  readonly gracePeriodMs: number;
  readonly externalLabels: Labels;
  readonly sampleLines: number;
}

export interface EvaluationParts {
  readonly ask: AskQuery;
  readonly measure: Measure;
  /** The generation changes with the delete requests of the tenants, and is "" without any. */
  readonly deletes?: { generation(tenants: readonly Tenant[]): Promise<string> } | undefined;
  readonly budget?: TextBudget;
  readonly settings: EvaluationSettings;
  readonly clock: Clock;
  readonly journal: Journal;
}

export interface Moment extends EvaluationParts {
  readonly group: StoredGroup;
  readonly intervalMs: number;
  readonly timeMs: number;
  /** So far before it lies what is asked for. */
  readonly delayMs: number;
}

export interface Outcome {
  readonly notices: readonly Notice[];
  readonly points: readonly Point[];
}

/** An alert as it is sent at a moment. */
export interface Notice {
  readonly alert: Alert;
  readonly state: AlertState;
  readonly labels: Labels;
  readonly annotations: Labels;
  readonly startsAtMs: number;
  readonly endsAtMs: number;
  readonly generatorUrl: string;
  /** The end of an alert that nobody watches any more. An Alertmanager lets it expire, and a webhook has to be told. */
  readonly isAbandoned?: boolean;
  /** Called when a webhook has taken it, which is to outlive a crash. */
  readonly told?: () => void;
}

export interface Point {
  readonly labels: Labels;
  readonly timeMs: number;
  /** `stale` tells Prometheus that the series has ended. */
  readonly value: number | "stale";
}
