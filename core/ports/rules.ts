/**
 * The ports of the ruler, which evaluates alerting and recording rules: its interface to the HTTP
 * API, and its file storage. Rule groups are exchanged as YAML and their state as JSON. Invalid
 * requests throw BadRequest with Loki's messages.
 */

import { BadRequest } from "../model/errors.ts";
import type { LabelPolicy, Selector } from "../model/label-policy.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ObjectStore } from "./object-store.ts";

export interface RuleApi {
  /** Lists a tenant's groups by namespace, optionally for some namespaces only. */
  list(tenant: Tenant, namespaces?: string | readonly string[]): Promise<string>;
  get(tenant: Tenant, namespace: string, group: string): Promise<string>;
  /**
   * Creates or replaces a group, and returns its name once it is stored. With `isStrict`, unknown fields
   * are rejected and errors name their line. With `permitted`, the rules are limited to those streams.
   */
  set(
    tenant: Tenant,
    namespace: string,
    body: Uint8Array,
    options?: { isStrict: boolean; permitted?: readonly Selector[] | undefined },
  ): Promise<string>;
  /** Removes one group, or a whole namespace. */
  remove(tenant: Tenant, namespace: string, group?: string): Promise<void>;
  /** Returns the Prometheus `/api/v1/rules` response, merged from all rulers. */
  rules(tenant: Tenant, filter: RuleFilter, signal: AbortSignal): Promise<string>;
  /** Returns the Prometheus `/api/v1/alerts` response, merged from all rulers. */
  alerts(tenant: Tenant, filter: Pick<RuleFilter, "policy">, signal: AbortSignal): Promise<string>;
  /** Returns the receivers of alerts with their last delivery and error, merged from all rulers. */
  receivers(tenant: Tenant, signal: AbortSignal): Promise<string>;
  /** Sends a test alert, and returns the receivers with its outcome. */
  sendTest(tenant: Tenant): Promise<string>;
}

/** Selects the rules to return. An empty `files`, `groups` or `names` list matches everything. */
export interface RuleFilter {
  readonly type: "alert" | "record" | undefined;
  readonly files: readonly string[];
  readonly groups: readonly string[];
  readonly names: readonly string[];
  readonly withoutAlerts?: boolean;
  /** If set, only the rules that read nothing but permitted streams are returned. */
  readonly policy?: LabelPolicy | undefined;
}

/**
 * Rule storage with a folder per tenant and a file per namespace. The caller validates the names.
 */
export interface RuleFiles {
  /** Returns the path for log and error messages. */
  getPath(tenant: string, name: string): string;
  /** Empty if the root folder does not exist. */
  tenants(): Promise<string[]>;
  /** Lists files and symbolic links to files. */
  names(tenant: string): Promise<string[]>;
  /** Undefined when there is no such file. */
  read(tenant: string, name: string): Promise<Uint8Array | undefined>;
  /** Writes atomically: a crash leaves the old file or the new one. */
  write(tenant: string, name: string, bytes: Uint8Array): Promise<void>;
  remove(tenant: string, name: string): Promise<void>;
}

export type RuleStorage =
  { readonly files: RuleFiles; readonly isWritable: boolean } | { readonly objects: ObjectStore };

/**
 * Imitates the errors of Loki's ruler, which responds 500 even to some bad requests. The body is
 * JSON, although its content type is text.
 */
export class ServerError extends BadRequest {
  readonly json = JSON.stringify({
    status: "error",
    data: null,
    errorType: "server_error",
    error: this.message,
  });
}
