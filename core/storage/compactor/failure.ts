/** Describes work that a pass could not do, and which other work has to wait for it. */

import type { Tenant } from "../../model/tenant.ts";
import { rangesOverlap, type TimeRange } from "../tsdb/table.ts";

export interface TableFailure {
  /** The table, or the object or step if the failure belongs to no table. */
  readonly table: string;
  readonly error: unknown;
  /** If absent, all tenants are affected. */
  readonly tenant?: Tenant | undefined;
  /** If absent, all times are affected. */
  readonly range?: TimeRange;
}

export function affects(
  failure: TableFailure,
  data: TimeRange & { readonly tenant: string },
): boolean {
  const { tenant = data.tenant, range = data } = failure;
  return tenant === data.tenant && rangesOverlap(range, data);
}
