/** Searches and summarizes texts as log files, without starting a process. Local time is New York's. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Summarizer } from "../../core/analysis/summary/summarizer.ts";
import { nsToMs } from "../../core/model/time.ts";
import { countRecords } from "../cli/query/counts.ts";
import { queryInputFiles } from "../query/files/file-query.ts";
import { planFileSearch } from "../query/files/file-search.ts";
import { openFiles } from "../query/files/input-files.ts";
import { READ_SIZE_BYTES, readFileLines } from "../query/read-lines.ts";
import { parseSearchInput, translateForFiles } from "../query/search-syntax.ts";
import { buildUnlimitedQuery, type UserQuery } from "../query/user-query.ts";
import { inFolder } from "./process.ts";

const ZONE = "America/New_York";

export async function searchTexts(
  texts: readonly string[],
  search: string,
  options: Partial<UserQuery> = {},
  { numbered = true } = {},
) {
  const entries: { ms: number; line: string; number: number | undefined }[] = [];
  const notes: string[] = [];
  let logql = "";
  const onNote = (note: string) => void notes.push(note);
  await inFolder(async (folder) => {
    const files = await openTexts(folder, texts, { onNote });
    const query = buildUnlimitedQuery(translateForFiles(parseSearchInput(search)), {
      start: undefined,
      end: undefined,
    });
    const { adapt } = planFileSearch({ ...query, ...options });
    const adapted = adapt(files);
    logql = adapted.text;
    const response = await queryInputFiles(adapted, files, {
      zone: ZONE,
      numbered,
      onNote,
    });
    for await (const batch of response.kind === "lines" ? response.lines : [])
      for (const { time, line, number } of batch) entries.push({ ms: nsToMs(time), line, number });
  });
  return { entries, notes, logql };
}

/** Returns undefined if the count would take the full query. */
export async function countRecordsInText(text: string, logql: string) {
  let count: number | undefined;
  await inFolder(async (folder) => {
    const counts = await countRecords(logql, await openTexts(folder, [text], { onNote() {} }));
    [count] = counts?.values() ?? [];
  });
  return count;
}

export async function summarizeText(text: string) {
  const summarizer = new Summarizer();
  await inFolder(async (folder) => {
    const { inputs } = await openTexts(folder, [text], {
      onNote() {},
      bufferBytes: READ_SIZE_BYTES,
    });
    for await (const lines of readFileLines(inputs, {})) summarizer.add(lines);
  });
  return summarizer.finish();
}

function openTexts(
  folder: string,
  texts: readonly string[],
  options: { onNote: (note: string) => void; bufferBytes?: number },
) {
  const paths = texts.map((text, index) => {
    const path = join(folder, `${index}.log`);
    writeFileSync(path, text);
    return path;
  });
  return openFiles(paths, { labels: [], zone: ZONE, onReadError: options.onNote, ...options });
}
