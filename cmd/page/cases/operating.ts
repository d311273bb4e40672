/** Looking after a server: its disk, its deletes, lines that do not arrive, and its first line. */
import assert from "node:assert/strict";
import { inFolder, startServer } from "../../testing/process.ts";
import { run } from "../../testing/program.ts";
import { inspect } from "../testing/inspect.ts";
import { push, startPageServer, streamOf } from "../testing/shop-server.ts";
import { job, MINUTE, pageTest } from "../testing/stage.ts";

const FEW = '{app="payments"} |= "certificate"';

job("job 4: which stream eats the disk", async ({ page, user, open }) => {
  await open(FEW);
  await user.presses("Storage");
  await user.sees(/^archive2\.\d MB/, "tbody tr:first-child");
  await user.sees("Free on its disk");
  await user.presses("What would go within a day?");
  await user.sees("500 lines in 1 chunk would go");
  if (!user.byKeyboard) await inspect(page, "storage");
  await user.presses("Split archive by the next label");
  await user.presses("archive-1");
  await user.sees(/^500 lines/, ".result-bar");
});

job("job 5: delete and undo", async ({ page, user, open, url, endMs }) => {
  const app = user.byKeyboard ? "cards-b" : "cards-a";
  const query = `{app="${app}"} |= "card"`;
  // The last is at the very end of the time, which is not part of it.
  await push(url, [streamOf({ app }, ["card 1", "cash", "card 2", "card 3"], endMs)]);
  const left = async () => {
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
  await user.presses("Deletes");
  await user.presses("New delete");
  await user.sees("card 2", "dialog li");
  if (!user.byKeyboard) await inspect(page, "new-delete");
  await user.presses("Delete 2 lines");
  await user.sees("final at");
  assert.deepEqual(await left(), ["cash", "card 3"]);
  if (!user.byKeyboard) await inspect(page, "deletes");
  await user.presses("Undo");
  await user.sees("Nothing has been deleted");
  await user.presses("Search");
  await user.sees(/^2 lines/, ".result-bar");
});

job("job 8: lines do not arrive", async ({ page, user, open, url, endMs }) => {
  await assert.rejects(
    push(url, [streamOf({ app: "late" }, ["a", "b", "c"], endMs - 20 * 1440 * MINUTE)]),
  );
  await open('{app="late"}');
  await user.sees(/refused \d lines: too old/);
  await user.presses("Server");
  await user.sees(/too old.*reject_old_samples_max_age/, "tr");
  await user.sees("active", "tr");
  if (!user.byKeyboard) await inspect(page, "server");
  await user.presses("Send a test line");
  await user.sees("it works", ".line");
});

pageTest(
  "a new server without configuration shows how to send a line, and sends one",
  async ({ page, user }) => {
    await inFolder(async (cwd) => {
      const server = await startServer([], { cwd });
      try {
        await user.visits(server.url);
        await user.sees(`${server.url}/loki/api/v1/push`, ".snippet");
        await inspect(page, "first-use");
        const command = await page.locator(".snippet pre").innerText();
        await user.presses("Send a test line");
        await user.sees("it works", ".line");
        assert.equal(await run("sh", ["-c", `${command} --noproxy '*' -w '%{http_code}'`]), "204");
        const group = {
          name: "g",
          interval: "1s",
          rules: [
            {
              alert: "Always",
              expr: 'count_over_time({app="hello"} |= "the page" [1h])',
              labels: { team: "a" },
            },
          ],
        };
        await fetch(`${server.url}/loki/api/v1/rules/tests`, {
          method: "POST",
          body: JSON.stringify(group),
        });
        await user.presses("Alerts");
        await user.sees("Alwaysfiring", ".item");
        await inspect(page, "alerts");
        await user.presses("Lines behind");
        await user.sees(/^1 line/, ".result-bar");
        await user.presses("Server");
        await user.presses("Write memory to the store");
        await user.sees("writes its memory");
        await user.presses("Storage");
        await user.sees(/for ever.*In the store[1-9]/);
        await user.presses("Deletes");
        await user.sees("compactor.retention_enabled switches it on");
      } finally {
        await server.stop("SIGKILL");
      }
    });
  },
  { needs: ["curl"] },
);

pageTest("a server's own patterns are shown", async ({ user }) => {
  const server = await startPageServer("auth_enabled: false\npattern_ingester: {enabled: true}");
  try {
    await push(server.url, [
      streamOf(
        { app: "till" },
        Array.from({ length: 60 }, (_, at) => `paid by card ${at}`),
        Date.now() - MINUTE,
      ),
    ]);
    await user.visits(server.url);
    await user.presses("Search");
    await user.presses("Patterns");
    await user.sees(/paid by card <_>.*the server has seen/, ".side");
  } finally {
    await server.stop();
  }
});
