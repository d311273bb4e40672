/** Tells the user what a command left out by default, and which flags show it. */
import type { Flags } from "./flags.ts";

export interface Omissions {
  /** The lines at which the output stopped, such as "the newest 30 lines". */
  readonly cut?: string | undefined;
  /** Whether the source reads only one hour unless it is given a range. */
  readonly hasDefaultRange?: boolean;
  readonly hasFolded?: boolean;
}

/** Prints at most one line. --quiet hides all but a cut, which the user cannot foresee. */
export function reportOmissions(
  flags: Flags,
  { cut, hasDefaultRange, hasFolded }: Omissions,
): void {
  if (flags.isEnabled("quiet") && cut === undefined) return;
  const isOneHour = hasDefaultRange === true && !["from", "since"].some(flags.wasPassed);
  const hour = flags.wasPassed("to") ? "the hour before --to" : "the last hour";
  const scope = [cut, isOneHour && hour].filter(Boolean).join(" of ");
  const remedies = [cut && "--limit 0", isOneHour && "--since 1d", hasFolded && "-o pretty"];
  if (!remedies.some(Boolean)) return;
  const subject = scope === "" ? "Traces are folded" : `Only ${scope}`;
  console.error(`${subject}. For more: ${remedies.filter(Boolean).join(", ")}`);
}
