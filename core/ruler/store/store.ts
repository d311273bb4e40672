/**
 * The interface of rule stores. They throw BadRequest with Loki's messages, or Unavailable if the
 * backend fails.
 */
import { BadRequest } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { RuleProblem, StoredGroup } from "../rules/group.ts";

export interface RuleStore {
  /**
   * Reads all tenants, one tenant or one namespace. An unreadable item is reported and does not
   * affect the others.
   */
  read(tenant?: Tenant, namespace?: string): Promise<StoredRules>;
  get(tenant: Tenant, namespace: string, name: string): Promise<StoredGroup | undefined>;
  set(group: StoredGroup): Promise<void>;
  /** A missing group is not an error, but a missing namespace is. */
  remove(tenant: Tenant, namespace: string, name?: string): Promise<void>;
}

export interface StoredRules {
  readonly groups: readonly StoredGroup[];
  readonly errors: readonly RuleLoadError[];
}

export interface RuleLoadError {
  readonly tenant: Tenant;
  /** If omitted, the error applies to all namespaces. */
  readonly namespace?: string;
  readonly group?: string;
  readonly text: string;
  readonly problem?: RuleProblem;
}

export function mergeRules(results: readonly StoredRules[]): StoredRules {
  return {
    groups: results.flatMap((result) => result.groups),
    errors: results.flatMap((result) => result.errors),
  };
}

export function namespaceNotFound(): BadRequest {
  return new BadRequest("group namespace does not exist", { status: 404 });
}
