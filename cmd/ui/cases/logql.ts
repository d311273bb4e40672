/** Browser tests that all of LogQL works in the web UI, including the additions of lokits. */

import assert from "node:assert/strict";
import { readdir, readFile } from "node:fs/promises";
import { MINUTE_MS, uiTest } from "../testing/fixture.ts";
import { KEYS } from "../testing/user.ts";

const DOCS = new URL("../../../docs/", import.meta.url);
const JSON_LINES = '{app="web"} | json';

/** Returns each line of the manual's `logql` code blocks, and the examples of the additions. */
async function readExamples(): Promise<string[]> {
  const readPage = (name: string) => readFile(new URL(name, DOCS), "utf8");
  const names = (await readdir(DOCS, { recursive: true })).filter(
    (name) => name.endsWith(".md") && !/^(design|reference)\//.test(name),
  );
  const manual = (await Promise.all(names.map(readPage))).join("\n");
  const blocks = Array.from(manual.matchAll(/^```logql\n(.*?)\n```/gms), ([, block]) => block!);
  const additions = /## Additions\n\n(.*?)\n\n/s.exec(
    await readPage("reference/logql-differences.md"),
  )![1]!;
  // Take the table's code spans that are queries. Unescape their pipes, and fill in the
  // placeholders so that they match the demo logs.
  const inTable = Array.from(additions.matchAll(/`([^`]*)`/g), ([, code]) => code!)
    .filter((code) => /[{…]/.test(code))
    .map((code) => code.replaceAll("\\|", "|").replace("…", JSON_LINES).replace('"x"', '"web"'));
  return [...blocks.flatMap((block) => block.split("\n")), ...inTable];
}

uiTest(
  "every LogQL example of the manual shows what the API returns",
  async ({ page, user, open, url, endMs }) => {
    const examples = await readExamples();
    assert.ok(examples.length >= 30);
    // This minute has the first failed orders, and few enough lines for one page.
    const start = `${endMs - 25 * MINUTE_MS}000000`;
    const end = `${endMs - 24 * MINUTE_MS}000000`;
    await open("nothing", { from: start, to: end, step: "30" });
    for (const query of examples) {
      const form = new URLSearchParams({ query, start, end, step: "30", limit: "1000" });
      const response = await fetch(`${url}/loki/api/v1/query_range?${form}`);
      assert.equal(response.status, 200, `${query}: ${await response.clone().text()}`);
      const { resultType, result } = (await response.json()).data;

      await user.fill("Query", query, "Enter");
      await page.locator("main[data-phase=ready], main[data-phase=failed]").waitFor();
      assert.deepEqual(await page.locator(".error-message, .invalid").allTextContents(), [], query);
      const lineCount = result.flatMap(({ values }: { values: unknown[] }) => values).length;
      if (result.length === 0) await page.locator(".empty").waitFor();
      else if (resultType === "matrix")
        await user.waitForText(new RegExp(`^${result.length} series`), "h2");
      else await user.waitForText(new RegExp(`^${lineCount} line`), ".result-bar");
    }
  },
);

uiTest(
  "sorted lines keep their order, load further pages and take filters",
  async ({ page, user, open }) => {
    // The demo shop's web service has 9,720 lines. The slowest are 102 failed checkouts, with
    // status 502 and a duration of 3,005 ms.
    await open(`${JSON_LINES} | sort by took_ms desc`);
    await user.waitForText("1,000 of 9,720 lines · sorted");
    await user.waitForText("took_ms=3005", "#line-0");
    await user.pressKeys(KEYS.nextLine, "End");
    await user.waitForText("2,000 of 9,720 lines");
    await user.activate(/^status/);
    await user.activate(page.getByTitle("Only lines with status 502"));
    await user.waitForText(/^102 lines/, ".result-bar");
    await user.fill("Query", `${JSON_LINES} | sort by took_ms desc | first 10 cart`, "Enter");
    await user.waitForText(/^10 lines/, ".result-bar");
    await user.waitForText("path=/cart", "#line-0");
    await user.activate("Live");
    await user.waitForText("Live cannot be combined with | sort");
  },
);
