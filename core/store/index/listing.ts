/** What a folder of a bucket holds. */
export interface Listing {
  readonly folders: readonly string[];
  readonly keys: readonly string[];
}

/** The folder of a file or a folder; "" for what is in none. */
export function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/", path.length - 2) + 1);
}
