/** Detects a bucket that equals or lies inside another, where a copy would copy its own output. */
import { realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { OpenedStore } from "./remote-opener.ts";

export async function isInsideBucket(inner: OpenedStore, outer: OpenedStore): Promise<boolean> {
  const a = await resolveLocation(inner);
  const b = await resolveLocation(outer);
  return a !== undefined && b !== undefined && a.startsWith(b);
}

async function resolveLocation({ folder, remote }: OpenedStore): Promise<string | undefined> {
  return folder === undefined ? remote : join(await realFolder(folder), "/");
}

/** Resolves symlinks in the part of the path that exists. */
async function realFolder(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if ((code !== "ENOENT" && code !== "ENOTDIR") || dirname(path) === path) throw error;
    return join(await realFolder(dirname(path)), basename(path));
  }
}
