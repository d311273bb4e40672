/**
 * Saves a member's ring tokens, the numbers that place it on the hash ring, so that it owns the
 * same streams after a restart. The file has Loki's format, `{"tokens":[1,2,3]}`. A missing or
 * unreadable file counts as empty, so the member gets new tokens.
 */

import { mkdir, open, readFile, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { syncFolder } from "../../../adapters/disk/files.ts";
import type { TokensFile } from "../../../core/cluster/ring/lifecycler.ts";
import { Semaphore } from "../../../core/lib/concurrency/semaphore.ts";
import type { Logger } from "../../../core/ports/logger.ts";

/** Writes take turns, because rings that inherit one path would rename each other's temporary file. */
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
      await writeLock
        .run(() => writeTokens(path, tokens))
        .catch((err) => {
          // A server must start on a full disk. At worst, it gets new tokens at its next start.
          if (err.code !== "ENOSPC" && err.code !== "EDQUOT") throw err;
          logger.log("warn", "failed to write the tokens file", { path, err });
        });
    },
  };
}

async function writeTokens(path: string, tokens: readonly number[]): Promise<void> {
  const tempPath = `${path}.tmp`;
  await mkdir(dirname(path), { recursive: true });
  const file = await open(tempPath, "w");
  await file
    .writeFile(JSON.stringify({ tokens }))
    .then(() => file.sync())
    .finally(() => file.close());
  await rename(tempPath, path);
  await syncFolder(dirname(path));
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
