/**
 * The workload on a folder of real logs and queries. Each NAME.log becomes the stream {job="NAME"},
 * with its lines spread over the last hour. Each line of a .logql file is a query.
 *
 * The server gets every log twice. All queries first run on one copy, which includes compiling, and
 * then on the other, whose lines no query has read yet.
 */
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { createQuery, type DashboardPlan, Session, toWarmUpJob } from "./dashboards.ts";
import { encodePushes } from "./pushes.ts";
import type { Subject } from "./subjects.ts";
import type { Entry } from "./workload.ts";

const RANGE_SECONDS = 3600;
const STEP_SECONDS = 60;

interface OwnOptions {
  readonly folder: string;
  /** If set, each log is cut or repeated to this length. */
  readonly lines: number | undefined;
  readonly only: RegExp;
  readonly nowMs: number;
}

export interface OwnPlan extends DashboardPlan {
  /** A family is the name of a file and a line number. */
  readonly queries: readonly { readonly family: string; readonly logql: string }[];
}

/** Throws if the folder has no query, or one that selects none of its logs. */
export function createOwnPlan({ folder, lines, only, nowMs }: OwnOptions): OwnPlan {
  const end = STEP_SECONDS * Math.floor(nowMs / 1000 / STEP_SECONDS);
  const files = readdirSync(folder).sort();
  const readLines = (file: string) => readFileSync(join(folder, file), "utf8").split(/\r?\n/);
  const queries = files
    .filter((file) => file.endsWith(".logql"))
    .flatMap((file) =>
      readLines(file).map((text, index) => ({
        family: `${basename(file, ".logql")}:${index + 1}`,
        logql: text.trim(),
      })),
    )
    .filter(({ family, logql }) => logql !== "" && !logql.startsWith("#") && only.test(family));
  if (queries.length === 0) throw new Error(`${folder} has no .logql file with a query to run`);
  const jobs = queries.flatMap(({ family, logql }) => {
    const names = Array.from(logql.matchAll(/\bjob\s*=\s*"([^"]*)"/g), (match) => match[1]!);
    if (names.length > 0 && names.every((name) => files.includes(`${name}.log`))) return names;
    throw new Error(`the query ${family} must select {job="NAME"} for a file NAME.log`);
  });
  function* listEntries(): Generator<Entry> {
    for (const job of new Set(jobs)) {
      const texts = readLines(`${job}.log`).filter((text) => text !== "");
      if (texts.length === 0) throw new Error(`${job}.log is empty`);
      const count = lines ?? texts.length;
      for (const labels of [toWarmUpJob(`{job="${job}"}`), `{job="${job}"}`])
        for (let index = 0; index < count; index++) {
          const offset = (RANGE_SECONDS * (index + 0.5)) / count;
          const seconds = end - RANGE_SECONDS + Math.floor(offset);
          yield {
            labels,
            seconds,
            nanos: Math.floor((offset % 1) * 1e9),
            line: texts[index % texts.length]!,
            metadata: {},
          };
        }
    }
  }
  return { pushes: [...encodePushes(listEntries())], end, only, queries };
}

export async function measureOwnLogs(
  name: string,
  subject: Subject,
  plan: OwnPlan,
  folder: string,
) {
  const session = new Session(name, subject, plan, folder);
  const window = { end: plan.end, range: RANGE_SECONDS, step: STEP_SECONDS };
  await session.load();
  for (const state of ["new", "warm"]) {
    for (const { family, logql } of plan.queries) {
      const text = state === "new" ? toWarmUpJob(logql) : logql;
      session.rows[`${state}: ${family} CPU ms`] = await session.ask(
        createQuery(family, [text, ""], window),
      );
    }
  }
  return await session.finish();
}
