/**
 * Browser tests of an operator's tasks: finding what uses the storage, deleting lines, finding out
 * why lines were rejected, and setting up a new server.
 */
import assert from "node:assert/strict";
import { run } from "../../testing/external-programs.ts";
import { inFolder, startServer } from "../../testing/process.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { MINUTE_MS, mouseAndKeyboardTest, uiTest } from "../testing/fixture.ts";
import { createStream, push, startUiServer } from "../testing/server.ts";

const SMALL_QUERY = '{app="payments"} |= "certificate"';

mouseAndKeyboardTest("find the stream that uses the most storage", async ({ page, user, open }) => {
  await open(SMALL_QUERY);
  await user.activate("Storage");
  // The shared test server holds about 2.5 MB of three-day-old logs of the app "archive".
  await user.waitForText(/^archive2\.\d MB/, "tbody tr:first-child");
  await user.waitForText("Free disk space");
  await user.activate("Expiring in 24 hours");
  // These are the lines of the pod archive-1, whose retention period is two days.
  await user.waitForText("500 lines in 1 chunk will expire");
  if (!user.byKeyboard) await checkAccessibility(page, "storage");
  await user.activate("Split archive by the next label");
  await user.activate("archive-1");
  await user.waitForText(/^500 lines/, ".result-bar");
});

uiTest("the cost report offers a drop stage for each pattern", async ({ page, user, open }) => {
  await open(SMALL_QUERY);
  for (const name of ["Storage", "Last day", "Analyze"]) await user.activate(name);
  const row = page.locator(".costs tr", { hasText: '{app="web"}' }).first();
  await row.getByText(/Drop to save [\d.]+ .B a day/).click();
  await row.getByRole("button", { name: "Copy drop stage" }).click();
  assert.match(
    await user.readClipboard(),
    /^- match:\n +selector: '\{app="web"\} \|~ .*'\n +action: drop$/,
  );
  await user.waitForText(/\d m?s$/, '[aria-label="Queries"] tbody tr');
  await checkAccessibility(page, "cost");
});

mouseAndKeyboardTest(
  "create and cancel a delete request",
  async ({ page, user, open, url, endMs }) => {
    const app = user.byKeyboard ? "cards-b" : "cards-a";
    const query = `{app="${app}"} |= "card"`;
    // The last line is exactly at the end of the range, which is exclusive.
    await push(url, [createStream({ app }, ["card 1", "cash", "card 2", "card 3"], endMs)]);
    const remainingLines = async () => {
      const form = new URLSearchParams({
        query: `{app="${app}"}`,
        direction: "forward",
        stream: "true",
      });
      return (await (await fetch(`${url}/loki/api/v1/query_range?${form}`)).text()).match(
        /card \d|cash/g,
      );
    };
    await open(query);
    await user.activate("Deletes");
    await user.activate("New delete");
    await user.waitForText("card 2", "dialog li");
    if (!user.byKeyboard) await checkAccessibility(page, "new-delete");
    await user.activate("Delete 2 lines");
    await user.waitForText("final at");
    assert.deepEqual(await remainingLines(), ["cash", "card 3"]);
    if (!user.byKeyboard) await checkAccessibility(page, "deletes");
    await user.activate("Undo");
    await user.waitForText("Nothing has been deleted");
    await user.activate("Search");
    await user.waitForText(/^2 lines/, ".result-bar");
  },
);

uiTest(
  "a delete takes the search syntax, refuses what it cannot run, and is undone once",
  async ({ page, user, open, url, endMs }) => {
    const lines = ["level=error user=ann", "level=info user=ann", "level=error user=bob"];
    await push(url, [createStream({ app: "cards-c" }, lines, endMs - 1)]);
    await open("", { screen: "deletes" });
    await user.activate("New delete");
    await user.fill("Search or log query", '{app="cards-c"} | first 1');
    await user.waitForText("A delete cannot use | first", "dialog");
    await user.fill("Search or log query", "app=cards-c level=error user=ann");
    await user.activate("Delete 1 line");
    await user.waitForText("final at");
    await open('{app="cards-c"}');
    await user.waitForText(/^2 lines/, ".result-bar");
    await user.activate("Deletes");
    await page.getByText("Undo").dblclick();
    await user.waitForText("Nothing has been deleted");
    assert.equal(await page.locator(".error-message").count(), 0);
  },
);

uiTest(
  "the storage screen shows the size limit as configured, and unflushed lines that will expire",
  ({ user }) =>
    inFolder(async (cwd) => {
      const flags = ["--retention=10d", "-compactor.retention-size=10GB"];
      const server = await startServer(flags, { cwd });
      try {
        const endMs = Date.now() - 5 * 1440 * MINUTE_MS;
        await push(server.url, [createStream({ app: "old" }, ["a", "b", "c"], endMs)]);
        await user.visit(`${server.url}/#screen=storage`);
        await user.waitForText("Size limit10 GiB");
        await user.activate("Expiring in 24 hours");
        await user.waitForText(/No stored line will expire within 24 hours$/, ".card");
        await user.activate("Expiring in 7 days");
        await user.waitForText("About 3 lines in the server's memory will expire");
        await user.leave();
      } finally {
        await server.stop("SIGKILL");
      }
    }),
  { usesNewTab: true },
);

uiTest(
  "a delete preview does not highlight the words of the last search",
  async ({ page, user, open }) => {
    await open("renewed", { screen: "deletes" });
    await user.activate("New delete");
    await user.fill("Search or log query", SMALL_QUERY);
    await user.waitForText("was renewed", "dialog li");
    assert.equal(await page.locator("mark").count(), 0);
  },
);

mouseAndKeyboardTest(
  "find out why lines were rejected",
  async ({ page, user, open, url, endMs }) => {
    // The lines are 20 days old.
    await assert.rejects(
      push(url, [createStream({ app: "late" }, ["a", "b", "c"], endMs - 20 * 1440 * MINUTE_MS)]),
    );
    await open('{app="late"}');
    await user.waitForText(/rejected \d lines: too old/);
    await user.activate("Server");
    await user.waitForText(/too old.*reject_old_samples_max_age/, "tr");
    await user.waitForText(/400: invalid lines/, "tr");
    await user.waitForText("active", "tr");
    if (!user.byKeyboard) await checkAccessibility(page, "server");
    await user.activate("Send a test line");
    await user.waitForText("it works", ".line");
  },
);

uiTest(
  "a new server without configuration shows how to send a line, and sends one",
  async ({ page, user }) => {
    await inFolder(async (cwd) => {
      const server = await startServer([], { cwd });
      try {
        await user.visit(server.url);
        await user.waitForText(`${server.url}/loki/api/v1/push`, ".snippet");
        await user.waitForText("lokits serve --collect docker", ".snippet");
        await checkAccessibility(page, "first-use");
        const command = await page.locator(".snippet pre", { hasText: "curl" }).innerText();
        await user.activate("Send a test line");
        await user.waitForText("it works", ".line");
        // The curl command that the page shows must work too.
        assert.equal(await run("sh", ["-c", `${command} --noproxy '*' -w '%{http_code}'`]), "204");
        // Create an alert that fires on the test line.
        const group = {
          name: "g",
          interval: "1s",
          rules: [
            {
              alert: "Always",
              expr: 'count_over_time({app="hello"} |= "the web UI" [1h])',
              labels: { team: "a" },
            },
          ],
        };
        await fetch(`${server.url}/loki/api/v1/rules/tests`, {
          method: "POST",
          body: JSON.stringify(group),
        });
        await user.activate("Alerts");
        await user.waitForText("Alwaysfiring", ".item");
        await checkAccessibility(page, "alerts");
        await user.activate("Show logs");
        await user.waitForText(/^1 line/, ".result-bar");
        // The remaining screens must also work without configuration.
        await user.activate("Server");
        await user.activate("Flush");
        await user.waitForText("flush started");
        await user.activate("Storage");
        await user.waitForText(/forever.*Total size[1-9]/);
        await user.activate("Deletes");
        await user.waitForText("compactor.retention_enabled enables it");
        await user.leave();
      } finally {
        await server.stop("SIGKILL");
      }
    });
  },
  { requiredPrograms: ["curl"], usesNewTab: true },
);

uiTest(
  "the sidebar's patterns are those of the result, also with a pattern ingester",
  async ({ user }) => {
    const server = await startUiServer("auth_enabled: false\npattern_ingester: {enabled: true}");
    try {
      await push(server.url, [
        createStream(
          { app: "till" },
          Array.from({ length: 60 }, (_, index) => `paid by card ${index}`),
          Date.now() - MINUTE_MS,
        ),
      ]);
      await user.visit(server.url);
      await user.activate("Search");
      await user.activate("Patterns");
      await user.waitForText(/paid by card <_>.*1 pattern in 60 lines/, ".side");
      await user.leave();
    } finally {
      await server.stop();
    }
  },
  { usesNewTab: true },
);

uiTest(
  "an outage of the object store is shown above the screen",
  async ({ page, user, open }) => {
    await page.route("**/metrics", (route) =>
      route.fulfill({ body: "lokits_ingester_store_outage_seconds 180\n" }),
    );
    await open(SMALL_QUERY);
    await user.waitForText("object store has been unavailable for 3 min");
  },
  { usesNewTab: true },
);
