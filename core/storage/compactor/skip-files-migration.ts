/**
 * Migrates a store of format 3, which has a search index for each chunk below `lokits/skip/`. Nothing
 * reads these files, but they hold words of the lines, so they must go before any delete is applied.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import type { Logger } from "../../ports/logger.ts";
import type { IndexLocation } from "./compact-table.ts";

const SKIP_PREFIX = "lokits/skip/";
const CONCURRENT_DELETES = 32;

interface Options {
  readonly locations: readonly IndexLocation[];
  readonly logger: Logger;
  readonly signal?: AbortSignal | undefined;
}

export async function deleteSkipFiles({ locations, logger, signal }: Options): Promise<void> {
  for (const objects of new Set(locations.map(({ objects }) => objects))) {
    let count = 0;
    await forEachConcurrent(
      objects.list(SKIP_PREFIX, signal && { signal }),
      async ({ key }) => {
        await objects.delete(key);
        count++;
      },
      { concurrency: CONCURRENT_DELETES },
    );
    if (count > 0) logger.log("info", "deleted unused files", { prefix: SKIP_PREFIX, count });
  }
}
