/**
 * Takes a server's rules along when its store changes or it becomes a member of a cluster. They are
 * removed from the old place only once all of them are in the new one.
 */
import { rename } from "node:fs/promises";
import { diskRuleFiles } from "../../../adapters/disk/rule-files.ts";
import { RULE_GROUP } from "../../../core/cluster/rpc/ruler.ts";
import { bytesEqual } from "../../../core/lib/bytes/equal.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { RuleStorage } from "../../../core/ports/rules.ts";
import type { StoredGroup } from "../../../core/ruler/rules/group.ts";
import { groupFromProto, groupToProto } from "../../../core/ruler/rules/proto.ts";
import { BucketRuleStore } from "../../../core/ruler/store/bucket.ts";
import { FolderRuleStore } from "../../../core/ruler/store/folder.ts";
import type { RuleStore } from "../../../core/ruler/store/store.ts";

export function openRuleStore(storage: RuleStorage): RuleStore {
  return "files" in storage
    ? new FolderRuleStore(storage.files, storage)
    : new BucketRuleStore(storage.objects);
}

export async function moveRuleFolder(
  folder: string,
  target: RuleStorage,
  logger: Logger,
): Promise<void> {
  const oldFiles = `${folder}.moved-${Date.now()}`;
  try {
    const groups = await copyRules({ files: diskRuleFiles(folder), isWritable: false }, target);
    if (groups.length === 0) return;
    await rename(folder, oldFiles);
    logger.log("info", "moved the rules to the store", {
      groups: groups.length,
      old_files: oldFiles,
    });
  } catch (cause) {
    throw new Error(
      `the rules in ${folder} cannot be moved to the store: ${(cause as Error).message}; correct that, or set ruler.storage to that directory to keep them there`,
      { cause },
    );
  }
}

/** Moves the rules that a backup or a migration has put into the store. */
export async function moveStoredRules(
  objects: ObjectStore,
  target: RuleStorage,
  logger: Logger,
): Promise<void> {
  const groups = await copyRules({ objects }, target).catch((cause: Error) => {
    const text = `the rules in the store's folder rules/ cannot be taken over: ${cause.message}`;
    throw new Error(text, { cause });
  });
  const source = new BucketRuleStore(objects);
  for (const { tenant, namespace, name } of groups) await source.remove(tenant, namespace, name);
  if (groups.length > 0)
    logger.log("info", "took over the rules of the store", { groups: groups.length });
}

/** Copies nothing if a group cannot be read, or if the target has another version of one. */
async function copyRules(from: RuleStorage, to: RuleStorage): Promise<readonly StoredGroup[]> {
  const { groups, errors } = await openRuleStore(from).read();
  if (errors[0] !== undefined) throw new Error(errors[0].text);
  const target = openRuleStore(to);
  const missing: StoredGroup[] = [];
  for (const group of groups) {
    const { tenant, namespace, name } = group;
    const existing = await target.get(tenant, namespace, name);
    if (existing === undefined) missing.push(group);
    else if (!bytesEqual(encodeGroup(existing), encodeGroup(group)))
      throw new Error(
        `the group "${name}" of ${tenant}/${namespace} exists in two versions, so remove one`,
      );
  }
  for (const group of missing) await target.set(group);
  return groups;
}

/** Gives a group from a file the same bytes as its copy in a bucket. */
function encodeGroup(group: StoredGroup): Uint8Array {
  const stored = RULE_GROUP.decode(RULE_GROUP.encode(groupToProto(group)));
  return RULE_GROUP.encode(groupToProto(groupFromProto(stored, group.tenant)));
}
