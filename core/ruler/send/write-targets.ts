/** Who gets a tenant's samples: the clients of `ruler.remote_write`, with the tenant's limits over them. */

import type { RelabelRule } from "../../agent/relabel.ts";
import type { Config } from "../../config/config.ts";
import type { Item } from "../../config/value.ts";
import { BadRequest } from "../../model/errors.ts";
import { type Endpoint, endpointOf } from "./endpoint.ts";
import { FreeBlock, isBlock } from "./free-block.ts";
import { checkWriteKeys } from "./write-keys.ts";

export interface WriteTarget {
  /** What waits on the disk is for the client of this name, whatever its address is by then. */
  readonly name: string;
  readonly endpoint: Endpoint;
  readonly headers: Readonly<Record<string, string>>;
  readonly namesTenant: boolean;
  readonly relabelling: readonly RelabelRule[];
  readonly samplesMax: number;
  readonly deadlineMs: number;
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  readonly retriesTooMany: boolean;
  readonly ageMaxMs: number;
}

/** Limits from before `ruler_remote_write_config`, which count for every client. */
const OLDER: Readonly<Record<string, string>> = {
  url: "ruler_remote_write_url",
  remote_timeout: "ruler_remote_write_timeout",
  headers: "ruler_remote_write_headers",
  write_relabel_configs: "ruler_remote_write_relabel_configs",
  "queue_config.max_samples_per_send": "ruler_remote_write_queue_max_samples_per_send",
  "queue_config.batch_send_deadline": "ruler_remote_write_queue_batch_send_deadline",
  "queue_config.min_backoff": "ruler_remote_write_queue_min_backoff",
  "queue_config.max_backoff": "ruler_remote_write_queue_max_backoff",
  "queue_config.retry_on_http_429": "ruler_remote_write_queue_retry_on_ratelimit",
  "sigv4.region": "ruler_remote_write_sigv4_config.region",
  "sigv4.access_key": "ruler_remote_write_sigv4_config.access_key",
  "sigv4.secret_key": "ruler_remote_write_sigv4_config.secret_key",
  "sigv4.profile": "ruler_remote_write_sigv4_config.profile",
  "sigv4.role_arn": "ruler_remote_write_sigv4_config.role_arn",
};

/** Throws BadRequest. */
export function writeTargets(config: Config): WriteTarget[] {
  if (
    !config.bool("ruler.remote_write.enabled") ||
    config.bool("limits_config.ruler_remote_write_disabled")
  )
    return [];
  const blockAt = (path: string): Item => {
    const value = config.value(path) || {};
    if (isBlock(value)) return value;
    throw new BadRequest(`${path}: want a block of keys`);
  };
  const single = blockAt("ruler.remote_write.client");
  const clients = {
    ...(single["url"] ? { default: single } : {}),
    ...blockAt("ruler.remote_write.clients"),
  };
  const older = Object.fromEntries(
    Object.entries(OLDER).map(([key, limit]) => [
      key,
      config.value(`limits_config.${limit}`) || "",
    ]),
  );
  const own = blockAt("limits_config.ruler_remote_write_config");
  return Object.entries(clients).map(([name, client]) => {
    const block = new FreeBlock(`ruler.remote_write.clients.${name}`, client, older, own[name]);
    checkWriteKeys(block);
    const timeoutMs = block.ms("remote_timeout") || 30_000;
    return {
      name,
      endpoint: block.naming("url", () =>
        endpointOf(block.text("url"), { http: block.values, timeoutMs }),
      ),
      headers: block.texts("headers"),
      namesTenant: config.bool("ruler.remote_write.add_org_id_header"),
      relabelling: block.relabelling("write_relabel_configs"),
      samplesMax: block.count("queue_config.max_samples_per_send") || 2000,
      // Shorter than Prometheus' 5 s: until then samples are in memory alone.
      deadlineMs: block.ms("queue_config.batch_send_deadline") || 1000,
      backoffMinMs: block.ms("queue_config.min_backoff") || 30,
      backoffMaxMs: block.ms("queue_config.max_backoff") || 5000,
      retriesTooMany: block.values["queue_config.retry_on_http_429"] === true,
      ageMaxMs: config.ms("ruler.wal.max_age"),
    };
  });
}
