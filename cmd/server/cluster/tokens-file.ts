/**
 * Saves a member's ring tokens, the numbers that place it on the hash ring, so that it owns the
 * same streams after a restart. The file has Loki's format, `{"tokens":[1,2,3]}`. A missing or
 * unreadable file counts as empty, so the member gets new tokens.
 */

import { readFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { TokensFile } from "../../../core/cluster/ring/lifecycler.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { Semaphore } from "../../../core/lib/concurrency/semaphore.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { isStoreFull } from "../../../core/storage/compactor/spare-space.ts";

/** Rings can inherit one path, and the last write must win. */
const writeLock = new Semaphore(1);

export function openTokensFile(path: string, logger: Logger): TokensFile {
  return {
    read: async () => {
      const text = await readFile(path, "utf8").catch((error) => {
        if (error.code !== "ENOENT")
          logger.log("warn", "failed to read the tokens file", { path, err: error });
        return "{}";
      });
      return parseTokens(text);
    },
    write: async (tokens) => {
      const folder = new DiskObjectStore(dirname(path));
      const bytes = utf8(JSON.stringify({ tokens }));
      try {
        await writeLock.run(() => folder.put(basename(path), bytes));
      } catch (err) {
        // A server must start on a full disk. At worst, it gets new tokens at its next start.
        if (!isStoreFull(err)) throw err;
        logger.log("warn", "failed to write the tokens file", { path, err });
      }
    },
  };
}

function parseTokens(text: string): readonly number[] {
  try {
    const { tokens = [] } = JSON.parse(text) as { tokens?: unknown[] };
    return tokens.filter(
      (token): token is number => Number.isInteger(token) && (token as number) < 2 ** 32,
    );
  } catch {
    return [];
  }
}
