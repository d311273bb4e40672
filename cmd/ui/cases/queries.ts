/**
 * Browser tests of writing queries: cost estimates, completion, metric queries and saved searches.
 * The expected counts come from the generated logs of an online shop with 720 orders, of which 102
 * fail.
 */

import assert from "node:assert/strict";
import { run } from "../../testing/external-programs.ts";
import { lokits } from "../../testing/process.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { mouseAndKeyboardTest, uiTest } from "../testing/fixture.ts";
import { KEYS } from "../testing/user.ts";

mouseAndKeyboardTest(
  "an expensive query shows its cost before it runs",
  async ({ page, user, open }) => {
    await open('{app="payments"}', { from: "now-30d", to: "now" });
    // The archive's 2,500 lines exceed the test server's `page.ask_above` limit of 2 MB.
    await user.fill("Query", '{app="archive"} |= "copied"');
    await user.waitForText(/2 streams, 2\.\d MB/, "#query-hint");
    await user.pressKeys("Enter");
    await user.waitForText("may be expensive", "dialog");
    assert.equal(await page.locator(".line").count(), 0);
    if (!user.byKeyboard) await checkAccessibility(page, "cost");
    await user.activate("Explain");
    await user.waitForText("estimated: 2 streams");
    await user.activate("Run and measure");
    await user.waitForText("actual:");
    if (!user.byKeyboard) await checkAccessibility(page, "explain");
    await user.activate("Close", "Escape");
    await user.activate("Run");
    await user.activate("Run anyway");
    // The chart shows bytes until the user asks for line counts.
    await page.locator('path.bytes[d^="M"]').waitFor();
    await user.activate(/^Count lines/);
    await user.waitForText("1,000 of 2,500 lines");
  },
);

uiTest(
  "the query box translates plain words to LogQL, completes and validates queries, and supports undo",
  async ({ page, user, open }) => {
    await open("certificate -renewed");
    const query = page.locator("#query");
    assert.equal(await query.inputValue(), "certificate -renewed");
    await user.activate("Show LogQL");
    await user.activate("Edit as LogQL");
    assert.equal(await query.inputValue(), '{__all__=~".*"} |~ "(?i)certificate" !~ "(?i)renewed"');
    // Replace the query with one that is built from suggestions.
    await user.pressKeys(KEYS.editQuery, "Control+a");
    for (const [typed, suggestion] of [
      ["{ap", "app"],
      ['="ch', '"checkout"'],
      ["} | lo", "logfmt"],
      [" | le", "level"],
    ]) {
      await page.keyboard.type(typed!);
      await user.waitForText(suggestion!, "#suggestion-0");
      await user.pressKeys("Tab");
    }
    await user.pressKeys("=");
    await user.waitForText("unexpected end of query, expecting", "#query-hint");
    await user.waitForText('"info"', "#suggestions");
    await checkAccessibility(page, "completion");
    // Pick the last suggestion, accept it, and run the query.
    await user.pressKeys("ArrowUp", "Enter", "Enter");
    const written = '{app="checkout"} | logfmt | level="info"';
    assert.equal(await query.inputValue(), written);
    await user.waitForText("1,000 of 1,338 lines");
    await user.activate(/^items/);
    await user.activate(page.getByTitle("Only lines with items 1"));
    assert.equal(await query.inputValue(), `${written} | json | items="1"`);
    await user.waitForText(/^\d+ lines/, ".result-bar");
    await user.pressKeys(KEYS.editQuery, "Control+z");
    await user.waitForText("1,000 of 1,338 lines");
    assert.equal(await query.inputValue(), written);
  },
);

uiTest(
  "a metric result has a chart and a table, and links to the lines it counted",
  async ({ page, user, open }) => {
    await open('{app="payments"}');
    await user.activate("Chart by level");
    await user.waitForText(/level="error".*102/, "tr");
    await user.fill(
      "Query",
      'sum by (app) (count_over_time({namespace="shop"} |~ "error|404|charged" [5m]))',
      "Enter",
    );
    await user.waitForText('app="web"', "tr");
    await page.locator("canvas").waitFor();
    await checkAccessibility(page, "metric");
    await user.activate("Bars");
    const count = await page.locator("tbody b").first().innerText();
    await user.activate("Show logs");
    await user.waitForText(new RegExp(`^${count} lines`), ".result-bar");
  },
);

uiTest("saved searches persist, and their filters combine", async ({ user, open }) => {
  await open('{app="web"} != "\\"status\\":200"');
  await user.activate("Saved");
  await user.fill("Search name", "Failures", "Enter");
  await open('{app="web"}');
  await user.activate("Saved");
  await user.activate("Apply filters");
  // Expect 150 to 299 lines: 102 failed checkouts, plus about 90 page views with status 404.
  await user.waitForText(/^(1[5-9]|2\d)\d lines/, ".result-bar");
  // Also apply the server's predefined search "No health checks", which excludes GET requests.
  await user.pressKeys("Tab", "Tab", "Tab", "Space");
  await user.waitForText(/^102 lines/, ".result-bar");
  // On its own, that search returns the POST requests of all 720 orders.
  await user.activate("No health checks");
  await user.waitForText(/^720 lines/, ".result-bar");
});

uiTest(
  "the commands in the Share dialog return the same lines as the search",
  async ({ page, user, open }) => {
    await open(`{app="database"} |= "'A-1420'"`);
    await user.activate("Share");
    const command = () => page.locator(".snippet pre").innerText();
    // Let the shell split the command into words, and drop the program name.
    const [, ...args] = (await run("sh", ["-c", `printf '%s\\n' ${await command()}`]))
      .trimEnd()
      .split("\n");
    assert.match((await lokits(args)).stdout, /^[^\n]*FOR 'A-1420'\n$/);
    await user.activate("curl");
    assert.match(await run("sh", ["-c", `${await command()} --noproxy '*'`]), /FOR 'A-1420'/);
    const link = new URL((await page.getByText("Open in Grafana").getAttribute("href"))!);
    // The data source comes from the test server's `page.grafana_url`.
    assert.equal(JSON.parse(link.searchParams.get("panes")!).a.queries[0].datasource.uid, "logs");
  },
  { requiredPrograms: ["curl"] },
);

uiTest("search terms are checked, completed and highlighted", async ({ page, user, open }) => {
  await open("(expir* OR renewed)");
  assert.deepEqual(await page.locator("mark").allTextContents(), ["renewed", "expir"]);
  await user.fill("Query", "(expired OR");
  await user.waitForText("expected a search term", "#query-hint");
  // The final "y" is a key press, which brings up the suggestions for "pay".
  await user.fill("Query", "level=error app=pa", "y");
  await user.waitForText("payments", "#suggestion-0");
  await user.pressKeys("Tab", "Enter");
  await user.waitForText(/^102 lines/, ".result-bar");
});

uiTest(
  "a dialog that is opened while the page loads stays open",
  async ({ page, user, url }) => {
    // The search in the URL starts only once the session has loaded.
    const isDialogOpen = Promise.withResolvers<void>();
    await page.route("**/session", async (route) => {
      await isDialogOpen.promise;
      await route.continue();
    });
    await user.visit(`${url}/#q=certificate&from=now-3h`);
    await user.activate("Keyboard shortcuts");
    await page.locator("dialog").waitFor();
    isDialogOpen.resolve();
    await user.waitForText(/^2 lines/, ".result-bar");
    assert.equal(await page.locator("dialog").count(), 1);
  },
  { usesNewTab: true },
);

uiTest(
  "a search in another tool's syntax offers the one that finds the lines",
  async ({ page, user, open }) => {
    await open("certificate|zzzz");
    await user.waitForText("alternatives are joined with OR");
    await user.activate(/^Search for \(certificate/);
    await page.locator(".line").first().waitFor();
    assert.equal(await page.locator("#query").inputValue(), "(certificate OR zzzz)");
  },
);
