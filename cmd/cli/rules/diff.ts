/** Computes the differences between two sets of rule groups. */

/** Maps namespace, then group name, to the group's YAML. */
export type Namespaces = ReadonlyMap<string, ReadonlyMap<string, string>>;

export interface Change {
  readonly action: "create" | "update" | "delete";
  readonly namespace: string;
  readonly group: string;
  /** "" if the group does not exist on that side. */
  readonly before: string;
  readonly after: string;
}

/**
 * Deletes come last, so that an interrupted sync never removes a rule before creating its
 * replacement.
 */
export function diffNamespaces(
  current: Namespaces,
  desired: Namespaces,
  { prunes }: { prunes: boolean },
): Change[] {
  const changes: Change[] = [];
  for (const [namespace, groups] of desired) {
    for (const [group, after] of groups) {
      const before = current.get(namespace)?.get(group) ?? "";
      if (before !== after)
        changes.push({
          action: before === "" ? "create" : "update",
          namespace,
          group,
          before,
          after,
        });
    }
  }
  for (const [namespace, groups] of current) {
    for (const [group, before] of prunes || desired.has(namespace) ? groups : []) {
      if (!desired.get(namespace)?.has(group))
        changes.push({ action: "delete", namespace, group, before, after: "" });
    }
  }
  return changes;
}

/** Shows the group header and each rule that has no identical text on the other side. */
export function formatDiff({ before, after }: Change): string[] {
  const [old, updated] = [before, after].map((text) =>
    text.split(/^(?= {4}- )/m).filter((part) => part !== ""),
  );
  const formatUnique = (sign: string, parts: string[], others: string[]) =>
    parts
      .filter((part) => !others.includes(part))
      .flatMap((part) =>
        part
          .trimEnd()
          .split("\n")
          .map((line) => `  ${sign} ${line}`),
      );
  return [...formatUnique("-", old!, updated!), ...formatUnique("+", updated!, old!)];
}
