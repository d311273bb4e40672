/** Maps the flattened field names of a JSON line to their key paths: `a_b` to `["a", "b"]`. */
import { joinNames } from "../../logql/stages/sanitize.ts";

/** The same depth limit as `| json`. */
const DEPTH_MAX = 128;

/** The result is empty for invalid JSON. If two paths give one name, the first wins. */
export function findJsonPaths(line: string): ReadonlyMap<string, readonly string[]> {
  const paths = new Map<string, readonly string[]>();
  let root: unknown;
  try {
    root = JSON.parse(line);
  } catch {
    return paths; // The lenient `json` stage accepts lines that JSON.parse rejects.
  }
  const stack: [name: string, path: readonly string[], value: unknown][] = [["", [], root]];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const [prefix, path, value] = next;
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      if (!paths.has(prefix)) paths.set(prefix, path);
    } else if (path.length < DEPTH_MAX) {
      for (const [key, inner] of Object.entries(value).reverse()) {
        stack.push([joinNames(prefix, key), [...path, key], inner]);
      }
    }
  }
  return paths;
}
