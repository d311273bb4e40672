/**
 * What a process runs: the parts that its target names, and those that they need. They start one after the other,
 * each after what it needs, and stop the other way round.
 */

import { Bug } from "../../model/errors.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Readiness, ServiceState } from "../http/services.ts";
import type { Part } from "./part.ts";

type State = ServiceState["state"];

export interface TargetOptions {
  readonly journal: Journal;
  /** Gives a stop its time, and tells it how long requests that are under way may take. */
  within(stop: (waitMs: number) => Promise<void>): Promise<void>;
}

export class Target {
  readonly #names: readonly string[];
  /** In the order in which they start. */
  readonly #parts: readonly Part[];
  readonly #options: TargetOptions;
  readonly #states = new Map<Part, State>();
  readonly #ending = new AbortController();
  #leaving = false;

  /** Of parts that do not need each other the one that is named first starts first. */
  constructor(names: readonly string[], parts: readonly Part[], options: TargetOptions) {
    this.#names = names;
    this.#parts = inOrder(names, parts);
    this.#options = options;
  }

  /** When a part does not start, those before it are stopped, and its error is thrown. */
  async start(): Promise<void> {
    for (const part of this.#parts) {
      this.#states.set(part, "Starting");
      try {
        await part.start?.(this.#ending.signal);
      } catch (error) {
        this.#states.set(part, "Failed");
        const { journal } = this.#options;
        await this.stop().catch((err) => journal.log("error", "start not undone", { err }));
        throw error;
      }
      this.#states.set(part, "Running");
    }
  }

  /** From now on `ready` says that the process is about to stop; everything goes on. */
  leave(): void {
    this.#leaving = true;
  }

  /**
   * Each part stops once those that need it have. Where one fails the others stop all the same, and the first
   * error is thrown.
   */
  async stop(): Promise<void> {
    this.leave();
    this.#ending.abort();
    await this.#options.within((waitMs) => this.#stopAll(waitMs));
  }

  async #stopAll(waitMs: number): Promise<void> {
    const stops = new Map<string, Promise<void>>();
    for (const part of this.#parts.toReversed()) {
      const users = this.#parts.filter(({ needs }) => needs.includes(part.name));
      const before = Promise.allSettled(users.map(({ name }) => stops.get(name)));
      stops.set(
        part.name,
        before.then(() => this.#stopPart(part, waitMs)),
      );
    }
    const ends = await Promise.allSettled(stops.values());
    for (const end of ends) if (end.status === "rejected") throw end.reason;
  }

  async #stopPart(part: Part, waitMs: number): Promise<void> {
    if (this.#states.get(part) !== "Running") return;
    this.#states.set(part, "Stopping");
    try {
      await part.stop?.(waitMs);
      this.#states.set(part, "Terminated");
    } catch (error) {
      this.#states.set(part, "Failed");
      throw error;
    }
  }

  /** How the parts are that the target names. */
  states(): ServiceState[] {
    return this.#names.map((name) => {
      const part = this.#parts.find((each) => each.name === name)!;
      return { name, state: part.state?.() ?? this.#states.get(part) ?? "New" };
    });
  }

  /** Whether requests may come, in Loki's words. */
  ready(): Readiness {
    if (this.#leaving) return { ok: false, text: "Application is stopping" };
    for (const part of this.#parts) {
      const why = part.unready?.();
      if (why !== undefined) return { ok: false, text: why };
    }
    const states = this.states().map(({ state }) => state);
    if (states.every((state) => state === "Running")) return { ok: true, text: "ready" };
    const counts = [...new Set(states)].map(
      (state) => `${state}: ${states.filter((each) => each === state).length}`,
    );
    return { ok: false, text: ["Some services are not Running:", ...counts].join("\n") };
  }
}

/** The parts of these names and what they need, each after its needs. */
function inOrder(names: readonly string[], parts: readonly Part[]): Part[] {
  const order = new Set<Part>();
  const add = (name: string, users: readonly string[]) => {
    const part = parts.find((each) => each.name === name);
    if (part === undefined) throw new Bug(`there is no part ${name}`);
    const path = [...users, name];
    if (users.includes(name)) throw new Bug(`parts need each other: ${path.join(", ")}`);
    for (const need of part.needs) add(need, path);
    order.add(part);
  };
  for (const name of names) add(name, []);
  return [...order];
}
