/**
 * Detects whether one bucket is the same as another or nested inside it. Copying into such a
 * destination would make the copy read its own output.
 */
import { realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { OpenedStore } from "./remote-opener.ts";

export async function isInsideBucket(inner: OpenedStore, outer: OpenedStore): Promise<boolean> {
  const innerLocation = await resolveLocation(inner);
  const outerLocation = await resolveLocation(outer);
  return (
    innerLocation !== undefined &&
    outerLocation !== undefined &&
    innerLocation.startsWith(outerLocation)
  );
}

async function resolveLocation({ folder, remote }: OpenedStore): Promise<string | undefined> {
  // The trailing slash keeps `/data2` from counting as inside `/data`.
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
