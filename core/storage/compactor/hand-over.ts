/** Gives a store that replaces another one what its server needs besides the logs and the rules. */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { requestKey } from "../deletes/request.ts";
import { DELETES_PREFIX, parseRequestKey } from "../deletes/request-objects.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { ALERTS_PREFIX, RETENTION_CLOCK_KEY, RETENTION_POLICY_KEY } from "./keys.ts";

const CONCURRENT_COPIES = 16;

/**
 * Copies the delete requests and the state of retention and alerts. Only the parts in
 * `processedDeletes` keep their receipts. The others are pending in the target, which may have their lines.
 * Returns a test for the parts that are thus left to the target.
 */
export async function handOverState(
  source: ObjectStore,
  target: ObjectStore,
  {
    processedDeletes,
    copiesPolicy,
  }: { processedDeletes: readonly string[]; copiesPolicy: boolean },
): Promise<(request: DeleteRequest) => boolean> {
  const settled = new Set(processedDeletes);
  const copied = new Set<string>();
  const requests = (await listKeys(source, DELETES_PREFIX)).filter((key) => {
    const parsed = parseRequestKey(key);
    if (parsed === undefined) return false;
    const { tenant, id, name } = parsed;
    copied.add(`${tenant}/${id}`);
    return !("part" in name) || settled.has(requestKey({ tenant, id, part: name.part }));
  });
  // An alert that has resolved since an earlier run is in the target alone.
  const alerts = [await listKeys(source, ALERTS_PREFIX), await listKeys(target, ALERTS_PREFIX)];
  const policy = copiesPolicy ? [RETENTION_POLICY_KEY] : [];
  const keys = new Set([...requests, ...alerts.flat(), ...policy, RETENTION_CLOCK_KEY]);
  await mapConcurrent([...keys], CONCURRENT_COPIES, async (key) => {
    const bytes = await source.get(key);
    if (bytes !== undefined) await target.put(key, bytes);
    else if (key.startsWith(ALERTS_PREFIX)) await target.delete(key);
  });
  return (request) =>
    copied.has(`${request.tenant}/${request.id}`) && !settled.has(requestKey(request));
}
