/** Generates random, unused tokens for a joining instance. */
import type { Random } from "../../ports/clock.ts";
import type { RingMembers } from "../../ports/ring.ts";

/** Returns `count` sorted tokens, reusing those in `kept` that no other member owns. */
export function generateTokens(
  self: string,
  members: RingMembers,
  { kept, count, random }: { kept: readonly number[]; count: number; random: Random },
): readonly number[] {
  const taken = new Set<number>();
  for (const { id, tokens } of members.values()) {
    if (id !== self) for (const token of tokens) taken.add(token);
  }
  const chosen = new Set(kept.filter((token) => !taken.has(token)).slice(0, count));
  while (chosen.size < count) {
    const token = random.int(0, 2 ** 32);
    if (!taken.has(token)) chosen.add(token);
  }
  return [...chosen].sort((a, b) => a - b);
}
