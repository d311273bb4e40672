/**
 * Copies parts of displayed messages and searches for them. In quotes, a part must find its line.
 * Without, it must find the line or lead to a hint.
 */
import assert from "node:assert/strict";
import { cpSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { layoutLine } from "../../core/analysis/logfile/line-layout.ts";
import { createLabels } from "../../core/lib/labels/labels.ts";
import { quotePhrase } from "../../core/logql/search/parse.ts";
import { compileSearch } from "../../core/logql/search/translate.ts";
import { ALL_STREAMS } from "../../core/model/matcher.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  MEMORY,
  runRangeQuery,
} from "../../core/server/routes/testing/storage-layouts.ts";
import { Random } from "../../core/sim/random.ts";
import { inFolder } from "../testing/process.ts";
import { createFollowUpSource } from "./files/follow-up.ts";
import { openFiles } from "./files/input-files.ts";
import { findHiddenLines } from "./hidden-lines.ts";
import { openRemoteSource } from "./remote-source.ts";
import { parseSearchInput, translateForFiles } from "./search-syntax.ts";
import { buildUnlimitedQuery, type QuerySource } from "./user-query.ts";

const SEED = Number(process.env["SEED"] ?? 1);
const WORDS = [
  ..."결제 실패 注文エラー Ошибка σφάλμα Größe İstanbul خطأ त्रुटि 😀 € a\u00a0b a\tb".split(" "),
  ...String.raw`"orders" 'id' “x” it's C:\data\new \\host /api/orders?a=7&b=2 <nil> a+b`.split(" "),
  ..."code = 7 -1 NOT OR AND or (a) id=7, n>=2.1 x==1 a!=b db:5432 level=error 5xx *.ts a*b 名=값".split(
    " ",
  ),
];

const hex = (unit: string) => unit.charCodeAt(0).toString(16).padStart(4, "0");
const escapeAll = (json: string, pattern: RegExp) =>
  json.replace(pattern, (unit) => `\\u${hex(unit)}`);
const STRING_ENCODERS: Readonly<Record<string, (text: string) => string>> = {
  JavaScript: JSON.stringify,
  Python: (text) => escapeAll(JSON.stringify(text), /[^ -~]/g),
  PHP: (text) => escapeAll(JSON.stringify(text), /[^ -~]/g).replaceAll("/", "\\/"),
  Go: (text) => escapeAll(JSON.stringify(text), /[<>&]/g),
  Gson: (text) => escapeAll(JSON.stringify(text), /[<>&=']/g),
  Jackson: (text) => escapeAll(JSON.stringify(text), /[\ud800-\udfff]/g),
  ".NET": (text) =>
    `"${text.replaceAll("\\", "\\\\").replace(/[^ -~]|["<>&'+]/g, (unit) => `\\u${hex(unit).toUpperCase()}`)}"`,
};

function generateLines(random: Random): string[] {
  return Array.from({ length: 80 }, (_, index) => {
    const message = Array.from({ length: 6 }, () => random.pick(WORDS)).join(" ");
    const encoded = random.pick(Object.values(STRING_ENCODERS))(message);
    const json = `{"level":"info","row":${index},"msg":${encoded}}`;
    return random.pick([json, json, `level=info row=${index} msg=${encoded}`, `INFO ${message}`]);
  });
}

async function search(source: QuerySource, typed: string) {
  const input = parseSearchInput(typed);
  const text = source.kind === "files" ? translateForFiles(input) : compileSearch(input);
  const query = { ...buildUnlimitedQuery(text, {}), search: input };
  const response = await source.runQuery(query);
  assert.equal(response.kind, "lines");
  const lines: string[] = [];
  for await (const batch of response.lines) lines.push(...batch.map(({ line }) => line));
  return { query, lines };
}

async function assertPartsAreFound(source: QuerySource, random: Random, rounds: number) {
  const { lines } = await search(source, ALL_STREAMS);
  assert.ok(lines.length > 0);
  for (let round = 0; round < rounds; round++) {
    const line = random.pick(lines);
    const shown = [...(layoutLine(line).message || line)];
    const start = random.int(0, shown.length);
    const part = shown.slice(start, start + random.int(1, 25)).join("");
    const context = `seed ${SEED}: ${part} in ${line}`;
    assert.ok((await search(source, quotePhrase(part))).lines.includes(line), context);
    const unquoted = await search(source, part).catch(({ message }: Error) => {
      // The command adds the same advice to a parse error.
      assert.match(message, /in double quotes|parse error/, context);
    });
    if (unquoted === undefined || unquoted.lines.includes(line)) continue;
    assert.notEqual(await findHiddenLines(unquoted.query, source), undefined, context);
  }
}

test("displayed text is found in a file", () =>
  inFolder(async (folder) => {
    const random = new Random(SEED);
    const path = join(folder, "a.log");
    writeFileSync(path, generateLines(random).join("\n"));
    const files = await openFiles([path], {
      labels: [],
      zone: "UTC",
      onReadError: assert.fail,
      onNote: assert.fail,
    });
    await assertPartsAreFound(createFollowUpSource(files, "UTC"), random, 200);
  }));

for (const [name, layout] of Object.entries({ memory: MEMORY, "index segments": INDEXED_LAYOUT })) {
  test(`displayed text is found in ${name}`, async () => {
    const random = new Random(SEED + 1000 * name.length);
    const labels = createLabels({ app: "a" });
    const entries = generateLines(random).map((line, index) => ({
      labels,
      line,
      metadata: [],
      time: EPOCH + BigInt(index),
    }));
    const querier = await createLayoutQuerier(entries, { ...layout, blockSize: 256 });
    const runQuery: QuerySource["runQuery"] = async ({ text }) => {
      const result = await runRangeQuery(querier, text);
      assert.equal(result.kind, "streams");
      const found = result.streams.flatMap((stream) =>
        stream.entries.map(({ time, line }) => ({ time, line, labels })),
      );
      async function* lines() {
        yield found;
      }
      return { kind: "lines", lines: lines(), diagnostics: { warnings: [], stats: () => [] } };
    };
    await assertPartsAreFound({ kind: "bucket", runQuery }, random, 200);
  });
}

const STORED = join(import.meta.dirname, "../../fixtures/stored");

for (const format of readdirSync(STORED).filter((name) => name.startsWith("format-"))) {
  test(`displayed text is found in a bucket of ${format}`, () =>
    inFolder(async (folder) => {
      cpSync(join(STORED, format, "folder"), folder, { recursive: true });
      for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" }))
        if (name.includes("%3A"))
          renameSync(join(folder, name), join(folder, name.replaceAll("%3A", ":")));
      const source = await openRemoteSource({
        kind: "bucket",
        store: join(folder, "chunks"),
        config: undefined,
        tenant: "alice",
      });
      await assertPartsAreFound(source, new Random(SEED), 20);
    }));
}
