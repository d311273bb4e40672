/** What `lokits compact migrate` adds when it copies all tenants and times: the move of a server. */

import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { handOverState } from "../../../core/storage/compactor/hand-over.ts";
import { LEASE_PREFIX } from "../../../core/storage/compactor/keys.ts";
import { type MigrateState, ZERO_COUNTS } from "../../../core/storage/compactor/migrate.ts";
import {
  describeSource,
  type MigrationRecord,
  readMigrationRecord,
  writeMigrationRecord,
} from "../../../core/storage/compactor/migration-record.ts";
import { requestKey } from "../../../core/storage/deletes/request.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { listKeys } from "../../../core/storage/store/objects/list-keys.ts";

/** The state names every day of every tenant, so it is not written for each. */
const SAVE_INTERVAL_MS = 10_000;

interface WholeMigrationOptions {
  /** The source with its server's unflushed lines. */
  readonly source: Bucket;
  /** Its name, and the objects that are really in it. */
  readonly stored: { readonly name: string; readonly objects: Bucket["objects"] };
  readonly target: Bucket;
  readonly job: string;
  readonly copiesPolicy: boolean;
  readonly listDeletes: () => Promise<DeleteRequest[]>;
}

/** Returns undefined if the target has it all and is in use, where a copy could undo deletions. */
export async function beginWholeMigration(options: WholeMigrationOptions) {
  const { source, stored, target, job } = options;
  const described = await describeSource(stored.objects, { ...source, name: stored.name });
  const earlier = await readMigrationRecord(target.objects, described);
  const isInUse = (await listKeys(target.objects, LEASE_PREFIX)).length > 0;
  if (isInUse && earlier?.copiedVersion === described.version) return undefined;
  const isEmpty = (await target.files.tables()).length === 0;
  // In any other target, the requests would also delete lines that it has from elsewhere.
  let processedDeletes = isInUse ? undefined : earlier?.processedDeletes;
  if (isEmpty && !isInUse)
    processedDeletes ??= (await options.listDeletes())
      .filter(({ status }) => status === "processed")
      .map(requestKey);
  let state = earlier?.job === job && !isEmpty ? earlier.state : undefined;
  const save = (fields: Partial<MigrationRecord>) =>
    writeMigrationRecord(target.objects, described, { processedDeletes, job, state, ...fields });
  await save({});
  let savedAtMs = Number.NEGATIVE_INFINITY;
  let handedOver = 0;
  return {
    state,
    async saveState(newState: MigrateState): Promise<void> {
      state = newState;
      if (performance.now() - savedAtMs < SAVE_INTERVAL_MS) return;
      savedAtMs = performance.now();
      await save({});
    },
    /** Hands over what it can, and returns the requests whose lines the copy must leave out. */
    async settleDeletes(): Promise<DeleteRequest[]> {
      const requests = await options.listDeletes();
      if (processedDeletes === undefined) return requests;
      const isHandedOver = await handOverState(source.objects, target.objects, {
        processedDeletes,
        copiesPolicy: options.copiesPolicy,
      });
      handedOver = new Set(requests.filter(isHandedOver).map(({ id }) => id)).size;
      return requests.filter((request) => !isHandedOver(request));
    },
    /** After a failure, the next run starts over. After a success, it counts only what it copies. */
    async finish(hasSucceeded: boolean): Promise<string[]> {
      if (!hasSucceeded) await save({ state: undefined });
      else
        await save({
          state: state && { ...state, counts: ZERO_COUNTS },
          copiedVersion: described.version,
        });
      return handedOver > 0 ? [`${pluralize(handedOver, "delete request")} still pending`] : [];
    },
  };
}
