/**
 * Stores rule groups in files at `<directory>/<tenant>/<namespace>`. Unlike in Loki, the operator
 * may allow the API to write them.
 */

import { decodeTextFile } from "../../config/decode-text-file.ts";
import { utf8, utf8Size } from "../../lib/bytes/text.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { RuleFiles } from "../../ports/rules.ts";
import { ServerError } from "../../ports/rules.ts";
import { publicErrorMessage } from "../error-message.ts";
import type { RuleProblem, StoredGroup } from "../rules/group.ts";
import { formatProblems, readRuleDocuments } from "../rules/parse.ts";
import { printGroupLists } from "../rules/print.ts";
import { mergeRules, namespaceNotFound, type RuleStore, type StoredRules } from "./store.ts";

const NO_RULES: StoredRules = { groups: [], errors: [] };
const MAX_FILE_NAME_BYTES = 255;
/** Files left by editors, git and macOS. Reading a backup would keep the old rules running. */
const IGNORED_FILE_NAME = /~$|^#.*#$|^\.(.*\.sw[a-p]|_.*|DS_Store|gitkeep|gitignore)$/;

/** The caller must not run changes (`set` and `remove`) concurrently. */
export class FolderRuleStore implements RuleStore {
  readonly #files: RuleFiles;
  readonly #isWritable: boolean;
  /** Parsed files by path. A file is parsed again only if its text has changed. */
  readonly #cache = new Map<string, { readonly text: string; readonly rules: StoredRules }>();

  constructor(files: RuleFiles, { isWritable }: { isWritable: boolean }) {
    this.#files = files;
    this.#isWritable = isWritable;
  }

  async read(tenant?: Tenant, namespace?: string): Promise<StoredRules> {
    if (tenant === undefined) return await this.#readAll();
    if (namespace !== undefined) return await this.#readFile(tenant, validateNamespace(namespace));
    try {
      const names = (await this.#files.names(tenant)).filter(
        (name) => !IGNORED_FILE_NAME.test(name),
      );
      return mergeRules(await mapConcurrent(names, 1, (name) => this.#readFile(tenant, name)));
    } catch (error) {
      return {
        groups: [],
        errors: [{ tenant, text: `unable to read rule dir: ${publicErrorMessage(error)}` }],
      };
    }
  }

  async get(tenant: Tenant, namespace: string, name: string): Promise<StoredGroup | undefined> {
    // Grafana uses this error to detect that editing is unsupported.
    if (!this.#isWritable) throw new BadRequest(unsupported("GetRuleGroup"));
    return (await this.#readValid(tenant, namespace)).find((group) => group.name === name);
  }

  async set(group: StoredGroup): Promise<void> {
    if (!this.#isWritable) throw new BadRequest(unsupported("SetRuleGroup"), { status: 500 });
    const groups = await this.#readValid(group.tenant, group.namespace);
    const index = groups.findIndex(({ name }) => name === group.name);
    await this.#write(
      group.tenant,
      group.namespace,
      index < 0 ? [...groups, group] : groups.with(index, group),
    );
  }

  async remove(tenant: Tenant, namespace: string, name?: string): Promise<void> {
    if (!this.#isWritable)
      throw new ServerError(
        unsupported(name === undefined ? "DeleteNamespace" : "DeleteRuleGroup"),
      );
    if (name === undefined) {
      if ((await this.#files.read(tenant, validateNamespace(namespace))) === undefined)
        throw namespaceNotFound();
      return await this.#write(tenant, namespace, []);
    }
    const groups = await this.#readValid(tenant, namespace);
    const others = groups.filter((group) => group.name !== name);
    if (others.length < groups.length) await this.#write(tenant, namespace, others);
  }

  async #readAll(): Promise<StoredRules> {
    const tenants = (await this.#files.tenants()).flatMap((name) => storedTenant(name) ?? []);
    const all = mergeRules(await mapConcurrent(tenants, 1, (tenant) => this.read(tenant)));
    const paths = new Set(
      all.groups.map(({ tenant, namespace }) => this.#files.getPath(tenant, namespace)),
    );
    for (const path of this.#cache.keys()) if (!paths.has(path)) this.#cache.delete(path);
    return all;
  }

  /** Throws for an invalid file, so that it is never overwritten. */
  async #readValid(tenant: Tenant, namespace: string): Promise<readonly StoredGroup[]> {
    const { groups, errors } = await this.read(tenant, namespace);
    if (errors[0] !== undefined) throw new BadRequest(errors[0].text);
    return groups;
  }

  async #write(tenant: Tenant, namespace: string, groups: readonly StoredGroup[]): Promise<void> {
    if (groups.length === 0) return await this.#files.remove(tenant, namespace);
    const text = printGroupLists([["groups", groups]]);
    await this.#files.write(tenant, namespace, utf8(text));
    this.#cache.set(this.#files.getPath(tenant, namespace), {
      text,
      rules: { groups, errors: [] },
    });
  }

  async #readFile(tenant: Tenant, namespace: string): Promise<StoredRules> {
    const path = this.#files.getPath(tenant, namespace);
    const failure = (reason: string, problem?: RuleProblem): StoredRules => {
      const text = `failed to list rule group for user ${tenant} and namespace ${namespace}: error parsing ${path}: ${reason}`;
      return { groups: [], errors: [{ tenant, namespace, text, ...(problem && { problem }) }] };
    };
    try {
      const bytes = await this.#files.read(tenant, namespace);
      if (bytes === undefined) return NO_RULES;
      const text = decodeTextFile(path, bytes);
      const cached = this.#cache.get(path);
      if (cached?.text === text) return cached.rules;
      const { groups, problems } = readRuleDocuments(text);
      if (problems.length > 0) return failure(formatProblems(problems, path), problems[0]);
      const rules = {
        groups: groups.map((group) => ({ ...group, tenant, namespace })),
        errors: [],
      };
      this.#cache.set(path, { text, rules });
      return rules;
    } catch (error) {
      return failure(publicErrorMessage(error));
    }
  }
}

function unsupported(operation: string): string {
  return `${operation} unsupported in rule local store`;
}

/** A requested namespace must be a single file name, even after any further percent-decoding. */
function validateNamespace(namespace: string): string {
  const fits = utf8Size(namespace) <= MAX_FILE_NAME_BYTES;
  if (fits && IGNORED_FILE_NAME.test(namespace))
    throw new BadRequest(
      `invalid namespace ${quote(namespace)}: in a folder of rules such a name is skipped as an editor's temporary file`,
    );
  let name = namespace;
  while (fits && /%[\da-f]{2}/i.test(name)) {
    name = name.replace(/%([\da-f]{2})/gi, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
  }
  // Reject slashes, control characters, the empty name, `.`, `..` and the temporary file suffix
  // `.partial`.
  if (fits && !/[/\\\x00-\x1f]|^\.{0,2}$|\.partial$/.test(name)) return namespace;
  throw new BadRequest(
    `invalid namespace ${quote(namespace.slice(0, MAX_FILE_NAME_BYTES))}: in a folder of rules it is the name of a file, without slashes and of at most ${MAX_FILE_NAME_BYTES} bytes`,
  );
}
