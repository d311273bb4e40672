/** What the runner needs to know about a benchmark, soak or stress scenario. */
import type { Testbed } from "./testbed.ts";

type Flags = Record<string, string | number | boolean>;

export interface Scenario<F extends Flags = Flags> {
  readonly name: string;
  /** If false, the scenario runs only by name or with `all`. */
  readonly isShort?: boolean;
  /** The scenario's flags. Each takes the type of its default. */
  readonly flags?: F;
  /** Throws if the scenario fails. */
  run(testbed: Testbed, flags: F): Promise<void>;
}

export function defineScenario<F extends Flags>(
  name: string,
  flags: F,
  run: Scenario<F>["run"],
): Scenario<F> {
  return { name, flags, run };
}

/** Makes a scenario fail unless its requests release their memory in the end. */
export function withLeakCheck(scenario: Scenario): Scenario {
  return {
    ...scenario,
    run: (testbed, flags) => scenario.run(testbed, flags).then(() => testbed.expectIdleHolders()),
  };
}
