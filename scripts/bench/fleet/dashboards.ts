/**
 * Measures the CPU time of single queries on the logs of dashboard-logs.ts, in four workloads:
 * the shapes of public dashboards on a new and on a warm process, searches as they are typed, and
 * refreshes of instant queries.
 */
import { join } from "node:path";
import { splitInput } from "../../../core/logql/search/input.ts";
import { compileSearch } from "../../../core/logql/search/translate.ts";
import { exactCpuMs, measureCpuMs, waitUntilIdle } from "../../harness/processes.ts";
import { median } from "../../harness/statistics.ts";
import { inspectResponse, pushAll, sendQuery, timeRequest } from "./client.ts";
import { generateDashboardLogs } from "./dashboard-logs.ts";
import { INSTANT_PANELS, type QueryText, SEARCHES, SHAPES } from "./dashboard-queries.ts";
import { encodePushes, type PushBody } from "./pushes.ts";
import type { Query } from "./queries.ts";
import type { Column, QueryMeasurement, Rows } from "./report.ts";
import { type Server, type Subject, stopServer } from "./subjects.ts";

export interface DashboardOptions {
  readonly seed: number;
  readonly lines: number;
  readonly only: RegExp;
  readonly nowMs: number;
}

const HOUR_SECONDS = 3600;
/** The logs start this long before the queried range. */
const MARGIN_SECONDS = 600;
/** Each time a query is asked it gets another step or range, so that no result is reused. */
const SHAPE_STEPS = [20, 30, 60];
const SEARCH_STEPS = [10, 12, 15, 20, 30, 40, 60];
const REFRESHED_SECONDS = 6 * HOUR_SECONDS;
const REFRESH_SECONDS = 30;
const REFRESHES = 5;
/** Compilation and garbage collection that end within this time count toward their query. */
const SETTLE_MS = 50;
const SETTINGS = {
  // Loki's default, which lokits does not assume for a configuration file of unknown age.
  limits_config: { discover_log_levels: true },
  // Storing the load's full chunks must count toward the load, and not toward some later query.
  ingester: { flush_check_period: "1s" },
};

export interface DashboardPlan {
  readonly pushes: readonly PushBody[];
  /** Unix seconds. */
  readonly end: number;
  readonly only: RegExp;
}

export function createHourPlan({ seed, lines, only, nowMs }: DashboardOptions): DashboardPlan {
  const end = 60 * Math.floor(nowMs / 60_000);
  const start = end - HOUR_SECONDS - MARGIN_SECONDS;
  const pushes = [...encodePushes(generateDashboardLogs({ seed, lines, start, end }))];
  return { pushes, end, only };
}

/** Asks each shape three times on recent lines, and again after a flush and a restart. */
export function measureShapes(name: string, subject: Subject, plan: DashboardPlan, folder: string) {
  return new Session(name, subject, plan, folder).runOnBothStates(async (session, state) => {
    for (const [family, text] of selectFamilies(SHAPES, plan)) {
      const times: number[] = [];
      for (const step of SHAPE_STEPS) {
        const range = HOUR_SECONDS - (text[0].includes("$range") ? step : 0);
        times.push(await session.ask(createQuery(family, text, { end: plan.end, range, step })));
      }
      session.rows[`${state}, first: ${family} CPU ms`] = times[0]!;
      session.rows[`${state}, again: ${family} CPU ms`] = median(times.slice(1));
    }
  });
}

/** Adds half as many lines under other job names, on which the server can warm up. */
export function createWarmPlan(options: DashboardOptions): DashboardPlan {
  const plan = createHourPlan(options);
  const { end } = plan;
  function* generate() {
    const size = { seed: options.seed + 1, lines: Math.ceil(options.lines / 2) };
    for (const entry of generateDashboardLogs({ ...size, start: end - HOUR_SECONDS, end }))
      yield { ...entry, labels: toWarmUpJob(entry.labels) };
  }
  return { ...plan, pushes: [...encodePushes(generate()), ...plan.pushes] };
}

export function toWarmUpJob(text: string): string {
  return text.replace(/\bjob\s*=\s*"/g, "$&warm-up-");
}

/** Asks each shape once, after the server has answered all of them three times on other lines. */
export function measureWarmShapes(
  name: string,
  subject: Subject,
  plan: DashboardPlan,
  folder: string,
) {
  const shapes = selectFamilies(SHAPES, plan);
  return new Session(name, subject, plan, folder).runOnBothStates(async (session, state) => {
    const ask = (family: string, text: QueryText, step: number) =>
      session.ask(createQuery(family, text, { end: plan.end, range: HOUR_SECONDS - step, step }));
    for (const step of SHAPE_STEPS)
      for (const [family, [logql, logsql]] of shapes)
        await ask(family, [toWarmUpJob(logql), toWarmUpJob(logsql)], step);
    await session.push([]);
    for (const [family, text] of shapes)
      session.rows[`${state}, warm: ${family} CPU ms`] = await ask(family, text, SHAPE_STEPS[0]!);
  });
}

/** Counts the lines of each search. Only lokits runs the typed form, in turns with the other. */
export function measureSearches(
  name: string,
  subject: Subject,
  plan: DashboardPlan,
  folder: string,
) {
  return new Session(name, subject, plan, folder).runOnBothStates(async (session, state) => {
    const typedAnswers = session.ownAnswers;
    for (const [family, [typed, logql, logsql]] of selectFamilies(SEARCHES, plan)) {
      const count = (log: string, step: number) =>
        createQuery(
          family,
          [`sum(count_over_time(${log} [$step]))`, `${logsql} | stats by (_time:$step) count()`],
          { end: plan.end, range: HOUR_SECONDS, step },
        );
      const written: number[] = [];
      const searched: number[] = [];
      for (const step of SEARCH_STEPS) {
        written.push(await session.ask(count(logql, step)));
        if (!subject.runsSearches) continue;
        searched.push(
          await session.ask(count(compileSearch(splitInput(typed)), step), typedAnswers),
        );
        if (typedAnswers.at(-1)!.digest !== session.answers.at(-1)!.digest)
          throw new Error(`${name}: the counts of ${typed} and ${logql} differ`);
      }
      session.rows[`${state}, written: ${family} CPU ms`] = median(written);
      if (subject.runsSearches)
        session.rows[`${state}, typed: ${family} CPU ms`] = median(searched);
    }
  });
}

interface RefreshPlan extends DashboardPlan {
  /** The pushes after the flush: those of the last minutes, and then those before each refresh. */
  readonly laterPushes: readonly (readonly PushBody[])[];
}

export function createRefreshPlan({ seed, lines, only, nowMs }: DashboardOptions): RefreshPlan {
  const end = 60 * Math.floor(nowMs / 60_000) - REFRESHES * REFRESH_SECONDS;
  const start = end - REFRESHED_SECONDS - MARGIN_SECONDS;
  const flushed = end - MARGIN_SECONDS;
  const generate = (from: number, to: number) => [
    ...encodePushes(
      generateDashboardLogs({
        seed: seed + from - start,
        lines: Math.ceil((lines * (to - from)) / (end - start)),
        start: from,
        end: to,
      }),
    ),
  ];
  const refreshes = Array.from({ length: REFRESHES }, (_, index) =>
    generate(end + index * REFRESH_SECONDS, end + (index + 1) * REFRESH_SECONDS),
  );
  const laterPushes = [generate(flushed, end), ...refreshes];
  return { pushes: generate(start, flushed), laterPushes, end, only };
}

/** Asks instant queries over six hours, and refreshes them after every 30 seconds of new lines. */
export async function measureRefreshes(
  name: string,
  subject: Subject,
  plan: RefreshPlan,
  folder: string,
): Promise<Column> {
  const session = new Session(name, subject, plan, folder);
  await session.load();
  await session.restart();
  const panels = selectFamilies(INSTANT_PANELS, plan);
  const times = panels.map((): number[] => []);
  for (const [round, pushes] of plan.laterPushes.entries()) {
    await session.push(pushes);
    const window = { end: plan.end + round * REFRESH_SECONDS, range: REFRESHED_SECONDS, step: 0 };
    for (const [index, [family, text]] of panels.entries())
      times[index]!.push(await session.ask(createQuery(family, text, window)));
  }
  for (const [index, [family]] of panels.entries()) {
    session.rows[`first: ${family} CPU ms`] = times[index]![0]!;
    session.rows[`refreshed: ${family} CPU ms`] = median(times[index]!.slice(1));
  }
  return await session.finish();
}

function selectFamilies<T>(table: Readonly<Record<string, T>>, { only }: DashboardPlan) {
  return Object.entries(table).filter(([family]) => only.test(family));
}

/** The times are in seconds. */
export function createQuery(
  family: string,
  texts: QueryText,
  { end, range, step }: { end: number; range: number; step: number },
): Query {
  const [logql, logsql] = texts.map((text) =>
    text.replaceAll("$step", `${step}s`).replaceAll("$range", `${range}s`),
  );
  const instant = texts[0].includes("$range");
  return {
    family,
    logql: logql!,
    logsql: logsql!,
    start: end - range,
    end,
    stepSeconds: step,
    instant,
  };
}

/** One server with the plan's logs, and its measurements. */
export class Session {
  readonly rows: Rows = {};
  readonly answers: QueryMeasurement[] = [];
  /** The answers to queries that other servers do not get. */
  readonly ownAnswers: QueryMeasurement[] = [];
  readonly #name: string;
  readonly #subject: Subject;
  readonly #plan: DashboardPlan;
  readonly #folder: string;
  #server!: Server;

  constructor(name: string, subject: Subject, plan: DashboardPlan, folder: string) {
    this.#name = name;
    this.#subject = subject;
    this.#plan = plan;
    this.#folder = join(folder, name);
  }

  get #pid(): number {
    return this.#server.processes.get("all")!.pid;
  }

  async runOnBothStates(run: (session: Session, state: string) => Promise<void>): Promise<Column> {
    await this.load();
    await run(this, "recent");
    await this.restart();
    await run(this, "stored");
    return await this.finish();
  }

  async load(): Promise<void> {
    console.error(`${this.#name}: loading the dashboards' logs`);
    this.#server = await this.#subject.start({ folder: this.#folder }, SETTINGS);
    this.rows["load CPU ms"] = await measureCpuMs(this.#pid, async () => {
      await pushAll(this.#server, this.#plan.pushes, 1);
      await this.#warmUp();
    });
  }

  async restart(): Promise<void> {
    console.error(`${this.#name}: flushing and restarting`);
    this.rows["flush CPU ms"] = await measureCpuMs(this.#pid, async () => {
      for (const url of this.#server.flushUrls) await timeRequest(url, "POST");
    });
    await stopServer(this.#server);
    this.#server = await this.#subject.start({ folder: this.#folder }, SETTINGS);
    await this.#warmUp();
    await waitUntilIdle(this.#pid);
  }

  async push(bodies: readonly PushBody[]): Promise<void> {
    await pushAll(this.#server, bodies, 1);
    await waitUntilIdle(this.#pid);
  }

  /** Returns the CPU milliseconds of a query, and adds its answer to a list. */
  async ask(query: Query, answers = this.answers): Promise<number> {
    const beforeMs = exactCpuMs(this.#pid);
    const response = await sendQuery(this.#server, query);
    await Bun.sleep(SETTLE_MS);
    const usedMs = exactCpuMs(this.#pid) - beforeMs;
    answers.push(inspectResponse(this.#server, response));
    return usedMs;
  }

  async finish(): Promise<Column> {
    await this.#server.processes.get("all")!.end("SIGKILL");
    return { name: this.#name, rows: this.rows, answers: this.answers };
  }

  /** The first query of a process loads code and opens the index, and a wide one starts indexing. */
  async #warmUp(): Promise<void> {
    const texts = ['sum(rate({env="prod"} [$range]))', '{env="prod"} | stats count()'] as const;
    const window = { end: this.#plan.end, range: HOUR_SECONDS, step: 0 };
    await sendQuery(this.#server, createQuery("warm-up", texts, window));
  }
}
