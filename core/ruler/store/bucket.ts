/**
 * Stores groups in a bucket with Loki's layout, `rules/<tenant>/<namespace>/<group>`, with both
 * names in base64url.
 */

import { RULE_GROUP } from "../../cluster/rpc/ruler.ts";
import { fromBase64 } from "../../lib/bytes/binary-text.ts";
import { fromUtf8, utf8, utf8Size } from "../../lib/bytes/text.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { StoredGroup } from "../rules/group.ts";
import { groupFromProto, groupToProto } from "../rules/proto.ts";
import { mergeRules, namespaceNotFound, type RuleStore, type StoredRules } from "./store.ts";

const CONCURRENCY = 16;
/** S3's limit on key length. */
const MAX_KEY_BYTES = 1024;
const KEY = /^rules\/([^/]+)\/([\w=-]+)\/([\w=-]+)$/;

interface GroupRef {
  readonly tenant: Tenant;
  readonly namespace: string;
  readonly group: string;
}

export class BucketRuleStore implements RuleStore {
  readonly #objects: ObjectStore;

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  async read(tenant?: Tenant, namespace?: string): Promise<StoredRules> {
    const read = async (ref: GroupRef): Promise<StoredRules> => {
      try {
        const group = await this.get(ref.tenant, ref.namespace, ref.group);
        return { groups: group === undefined ? [] : [group], errors: [] };
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        const text = `failed to unmarshal rule group ${ref.group} of namespace ${ref.namespace}: ${error.message}`;
        return { groups: [], errors: [{ ...ref, text }] };
      }
    };
    return mergeRules(
      await mapConcurrent(await this.#listGroups(tenant, namespace), CONCURRENCY, read),
    );
  }

  async get(tenant: Tenant, namespace: string, name: string): Promise<StoredGroup | undefined> {
    const bytes = await this.#objects.get(buildKey(tenant, namespace, name));
    if (bytes === undefined) return undefined;
    const group = groupFromProto(RULE_GROUP.decode(bytes), tenant);
    if (group.name !== name) throw new Corrupt("the object has no group of that name");
    return { ...group, namespace };
  }

  async set(group: StoredGroup): Promise<void> {
    await this.#objects.put(
      buildKey(group.tenant, group.namespace, group.name),
      RULE_GROUP.encode(groupToProto(group)),
    );
  }

  async remove(tenant: Tenant, namespace: string, name?: string): Promise<void> {
    const names =
      name === undefined
        ? (await this.#listGroups(tenant, namespace)).map(({ group }) => group)
        : [name];
    if (names.length === 0) throw namespaceNotFound();
    await mapConcurrent(names, CONCURRENCY, (groupName) =>
      this.#objects.delete(buildKey(tenant, namespace, groupName)),
    );
  }

  async #listGroups(tenantFilter?: Tenant, namespaceFilter?: string): Promise<GroupRef[]> {
    const prefix = buildListPrefix(tenantFilter, namespaceFilter);
    const names: GroupRef[] = [];
    for await (const { key } of this.#objects.list(prefix)) {
      const match = KEY.exec(key);
      if (match === null) continue;
      const tenant = storedTenant(match[1]!);
      const namespace = decodeName(match[2]!);
      const group = decodeName(match[3]!);
      if (tenant && namespace && group) names.push({ tenant, namespace, group });
    }
    return names;
  }
}

function buildListPrefix(tenant?: Tenant, namespace?: string): string {
  if (tenant === undefined) return "rules/";
  return namespace === undefined ? `rules/${tenant}/` : buildKey(tenant, namespace, "");
}

function buildKey(tenant: Tenant, namespace: string, group: string): string {
  const encodeName = (name: string) => utf8(name).toBase64({ alphabet: "base64url" });
  const key = `rules/${tenant}/${encodeName(namespace)}/${encodeName(group)}`;
  if (utf8Size(key) <= MAX_KEY_BYTES) return key;
  throw new BadRequest(
    `the names of namespace and group make a key of ${utf8Size(key)} bytes, the limit is ${MAX_KEY_BYTES}`,
  );
}

function decodeName(part: string): string | undefined {
  const bytes = fromBase64(part.replaceAll("-", "+").replaceAll("_", "/"));
  return bytes && fromUtf8(bytes);
}
