/** Limits the labels and annotations that rules keep in memory: a short template or a shared label multiplies with each series. */
import { LimitExceeded } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";

/** In characters; 0 for no limit. */
export interface TextLimits {
  readonly tenantTextMax: number;
  readonly textMax: number;
}

/** One rule's part of the budget. */
export interface TextAccount {
  /** Counts text of the running evaluation. Throws LimitExceeded. */
  charge(size: number): void;
  /** Returns a function that takes back everything charged from now on. */
  checkpoint(): () => void;
  /** Ends an evaluation with the size that the rule retains, which its next evaluation can always use again. */
  settle(size: number): void;
  close(): void;
}

/** A tenant below this is exempt from the limit of the process, so that other tenants cannot stop its alerts. */
const GUARANTEED = 1 << 20;

export class TextBudget {
  readonly #limits: TextLimits;
  readonly #tenants = new Map<Tenant, number>();
  #total = 0;

  constructor(limits: TextLimits) {
    this.#limits = limits;
  }

  open(tenant: Tenant): TextAccount {
    let reserved = 0;
    let charged = 0;
    let isClosed = false;
    const reserve = (size: number) => {
      this.#total += size - reserved;
      this.#tenants.set(tenant, (this.#tenants.get(tenant) ?? 0) + size - reserved);
      reserved = size;
    };
    return {
      charge: (size) => {
        charged += size;
        if (charged <= reserved) return;
        this.#check(tenant, charged - reserved);
        reserve(charged);
      },
      checkpoint: () => {
        const before = charged;
        return () => {
          charged = before;
        };
      },
      settle: (size) => {
        charged = 0;
        reserve(isClosed ? 0 : size);
      },
      close: () => {
        isClosed = true;
        reserve(0);
      },
    };
  }

  #check(tenant: Tenant, extra: number): void {
    const { tenantTextMax, textMax } = this.#limits;
    const tenantSize = (this.#tenants.get(tenant) ?? 0) + extra;
    if (tenantTextMax > 0 && tenantSize > tenantTextMax)
      throw exceeded("max_text_per_tenant", tenantTextMax);
    if (textMax > 0 && tenantSize > GUARANTEED && this.#total + extra > textMax)
      throw exceeded("max_text", textMax);
  }
}

function exceeded(setting: string, limit: number): LimitExceeded {
  return new LimitExceeded(
    setting,
    `labels and annotations of rules exceed ${limit} characters (ruler.${setting})`,
  );
}

export function textSize(labels: Labels): number {
  return labels.reduce((sum, [name, value]) => sum + name.length + value.length, 0);
}

export function alertSize(alert: {
  readonly labels: Labels;
  readonly annotations: Labels;
}): number {
  return textSize(alert.labels) + textSize(alert.annotations);
}
