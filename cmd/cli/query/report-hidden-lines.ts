/** Tells the user of lines that a query left out by its wording, and keeps a gate from passing. */
import type { QuerySource, UserQuery } from "../../query/user-query.ts";
import type { Flags } from "../../terminal/flags.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { rejectBlindSpot } from "./exit-code.ts";

/** Every JSON encoder escapes quotes and backslashes, and many escape text outside ASCII. */
export const OFTEN_ESCAPED = /["\\]|[^ -~]/;
/** Some encoders also escape these. */
export const SOMETIMES_ESCAPED = /[/<>&='+`]/;
/** Unless a gate depends on it, a hint is not worth a longer wait for a server or bucket. */
const HINT_TIMEOUT_MS = 2000;

/** The check costs a query. Outside a gate it is made for searches, and if `mayBeEscaped` is set. */
export async function reportHiddenLines(
  flags: Flags,
  userQuery: UserQuery,
  {
    found,
    isCostly,
    mayBeEscaped,
    source,
    sample,
  }: {
    found: number;
    isCostly: boolean;
    mayBeEscaped: boolean;
    source: QuerySource;
    /** A part of the source that is cheap to scan. */
    sample?: QuerySource | undefined;
  },
): Promise<void> {
  const decidesGate = found === 0 && flags.isEnabled("fail-on-match");
  const wantsHint = !flags.isEnabled("quiet") && (userQuery.search !== undefined || mayBeEscaped);
  if (userQuery.explain !== undefined || !(decidesGate || wantsHint)) return;
  const { findHiddenLines } = await import("../../query/hidden-lines.ts");
  const timeout = !decidesGate &&
    source.kind !== "files" && { signal: AbortSignal.timeout(HINT_TIMEOUT_MS) };
  const hidden = await findHiddenLines({ ...userQuery, ...timeout }, source, {
    skipsUnlikely: isCostly && found > 0,
    sample,
  }).catch(({ message, status }: Error & { status?: number }) => {
    if (!decidesGate) return undefined;
    const reason = `cannot tell whether another spelling would match: ${message}`;
    // Loki rejects some of these queries, although it ran the user's.
    if (status !== 400) throw new Error(reason);
    warn(reason);
    return undefined;
  });
  if (hidden === undefined) return;
  if (decidesGate && !hidden.isUnlikely) rejectBlindSpot(flags, { kind: "input", ...hidden });
  else warn(hidden.message);
}
