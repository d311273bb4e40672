/** Numbers row groups, so that cache keys can name them. A number is never used again. */
import type { RowGroup } from "../../../ports/chunk-index.ts";

const groupIds = new WeakMap<RowGroup, number>();
let groupCount = 0;

export function getGroupId(group: RowGroup): number {
  let id = groupIds.get(group);
  if (id === undefined) {
    id = groupCount++;
    groupIds.set(group, id);
  }
  return id;
}
