/** Writing queries: what they cost, what could come next, numbers, saved ones. */
import assert from "node:assert/strict";
import { lokits } from "../../testing/process.ts";
import { run } from "../../testing/program.ts";
import { inspect } from "../testing/inspect.ts";
import { job, pageTest } from "../testing/stage.ts";

job("job 10: the cost of 30 days is known before", async ({ page, user, open }) => {
  await open('{app="payments"}', { from: "now-30d", to: "now" });
  await user.writes("Query", '{app="archive"} |= "copied"');
  await user.sees(/2 streams, 2\.\d MB/, "#query-hint");
  await user.keys("Enter");
  await user.sees("may read a lot", "dialog");
  assert.equal(await page.locator(".line").count(), 0);
  if (!user.byKeyboard) await inspect(page, "cost");
  await user.presses("Explain");
  await user.sees("would read 2 streams");
  await user.presses("Run and measure");
  await user.sees("did read");
  if (!user.byKeyboard) await inspect(page, "explain");
  await user.presses("Close", "Escape");
  await user.presses("Run");
  await user.presses("Run anyway");
  await page.locator('path.bytes[d^="M"]').waitFor();
  await user.presses(/^Count lines/);
  await user.sees("1,000 of 2,500 lines");
});

pageTest(
  "words become LogQL; a query is completed and checked; a filter is undone",
  async ({ page, user, open }) => {
    await open("certificate -renewed");
    const query = page.locator("#query");
    assert.equal(await query.inputValue(), '{__all__=~".*"} |~ "(?i)certificate" !~ "(?i)renewed"');
    await user.keys("/", "Control+a");
    for (const [typed, offered] of [
      ["{ap", "app"],
      ['="ch', '"checkout"'],
      ["} | lo", "logfmt"],
      [" | le", "level"],
    ]) {
      await page.keyboard.type(typed!);
      await user.sees(offered!, "#offer-0");
      await user.keys("Tab");
    }
    await user.keys("=");
    await user.sees("the query ends too early, expecting", "#query-hint");
    await user.sees('"info"', "#offers");
    await inspect(page, "completion");
    await user.keys("ArrowUp", "Enter", "Enter");
    const written = '{app="checkout"} | logfmt | level="info"';
    assert.equal(await query.inputValue(), written);
    await user.sees("1,000 of 1,338 lines");
    await user.presses(/^items/);
    await user.presses(page.getByTitle("Only lines with items 1"));
    assert.equal(await query.inputValue(), `${written} | json | items="1"`);
    await user.keys("/", "Control+z");
    assert.equal(await query.inputValue(), written);
  },
);

pageTest(
  "numbers have a chart, a table, and exactly their lines behind them",
  async ({ page, user, open }) => {
    await open('{app="payments"}');
    await user.presses("Chart by level");
    await user.sees(/level="error".*102/, "tr");
    await user.writes(
      "Query",
      'sum by (app) (count_over_time({namespace="shop"} |~ "error|404|charged" [5m]))',
      "Enter",
    );
    await user.sees('app="web"', "tr");
    await page.locator("canvas").waitFor();
    await inspect(page, "numbers");
    await user.presses("Bars");
    const count = await page.locator("tbody b").first().innerText();
    await user.presses("Lines behind");
    await user.sees(new RegExp(`^${count} lines`), ".result-bar");
  },
);

pageTest("saved searches come back, and their filters combine", async ({ user, open }) => {
  await open('{app="web"} != "\\"status\\":200"');
  await user.presses("Saved");
  await user.writes("Name of this search", "Failures", "Enter");
  await open('{app="web"}');
  await user.presses("Saved");
  await user.presses("Use its filters");
  await user.sees(/^(1[5-9]|2\d)\d lines/, ".result-bar");
  await user.keys("Tab", "Tab", "Tab", "Space");
  await user.sees(/^102 lines/, ".result-bar");
  await user.presses("No health checks");
  await user.sees(/^720 lines/, ".result-bar");
});

pageTest(
  "shared commands give the same lines",
  async ({ page, user, open }) => {
    await open(`{app="database"} |= "'A-1420'"`);
    await user.presses("Share");
    const command = () => page.locator(".snippet pre").innerText();
    const [, ...args] = (await run("sh", ["-c", `printf '%s\\n' ${await command()}`]))
      .trimEnd()
      .split("\n");
    assert.match((await lokits(args)).stdout, /^[^\n]*FOR 'A-1420'\n$/);
    await user.presses("curl");
    assert.match(await run("sh", ["-c", `${await command()} --noproxy '*'`]), /FOR 'A-1420'/);
    const link = new URL((await page.getByText("Open in Grafana").getAttribute("href"))!);
    assert.equal(JSON.parse(link.searchParams.get("panes")!).a.queries[0].datasource.uid, "logs");
  },
  { needs: ["curl"] },
);
