/** Browser tests of live tail, which shows new log lines as they arrive. */

import assert from "node:assert/strict";
import type { WebSocketRoute } from "playwright-core";
import { checkAccessibility } from "../testing/accessibility.ts";
import { mouseAndKeyboardTest, uiTest } from "../testing/fixture.ts";
import { createStream, push } from "../testing/server.ts";
import { KEYS } from "../testing/user.ts";

mouseAndKeyboardTest("live tail follows, pauses and resumes", async ({ page, user, open, url }) => {
  // The mouse run and the keyboard run share a server, so each needs its own stream.
  const app = user.byKeyboard ? "deploy-b" : "deploy-a";
  const pushLines = (...lines: string[]) => push(url, [createStream({ app }, lines)]);
  await open(`{app="${app}"}`);
  await user.activate("Live", KEYS.live);
  await user.waitForText("Following");
  await pushLines(...Array.from({ length: 80 }, (_, pod) => `INFO rolling out v42 to pod ${pod}`));
  await user.waitForText("to pod 79", ".line");
  await user.activate("Mark");
  await user.waitForText("your mark", ".line");
  // Moving up in the list pauses the tail.
  if (user.byKeyboard) await user.pressKeys(KEYS.previousLine);
  else {
    await page.locator("#lines").hover();
    await page.mouse.wheel(0, -30);
  }
  await user.waitForText("Paused");
  await pushLines("ERROR probe failed");
  await user.waitForText(/^1 new line$/, ".live span");
  // The paused list still has only the 80 lines and the mark.
  assert.equal(await page.locator("#lines").getAttribute("aria-rowcount"), "81");
  if (!user.byKeyboard) await checkAccessibility(page, "live");
  await user.activate("Resume", "Space");
  await user.waitForText("probe failed", ".line.error");
  await user.activate("Clear");
  await pushLines("INFO rolled back");
  await user.waitForText("rolled back", "#line-0");
});

uiTest(
  "live tail fetches dropped and missed lines exactly once",
  async ({ page, user, open, url }) => {
    // This proxy drops lines as a server does for a slow client, and forwards nothing after a
    // reconnect.
    const sockets: WebSocketRoute[] = [];
    await page.routeWebSocket(/tail/, (socket) => {
      sockets.push(socket);
      const isReconnect = sockets.length > 1;
      if (isReconnect) return;
      socket.connectToServer().onMessage((frame) => {
        const [timestamp, line] = JSON.parse(String(frame)).streams[0].values[0];
        if (line === "dropped") socket.send(JSON.stringify({ dropped_entries: [{ timestamp }] }));
        else if (line !== "in the gap") socket.send(frame);
      });
    });
    const pushLines = (line: string) => push(url, [createStream({ app: "shaky" }, [line])]);
    await open('{app="shaky"}');
    await user.activate("Live");
    await user.waitForText("Following");
    await pushLines("dropped");
    await user.waitForText("The server dropped 1 line");
    await pushLines("came");
    await user.waitForText("came", "#line-0");
    await user.activate("Fetch them");
    await user.waitForText("dropped", "#line-0");
    await pushLines("in the gap");
    await sockets[0]!.close();
    await user.waitForText("in the gap", ".line");
    assert.deepEqual(await page.locator(".text").allTextContents(), [
      "dropped",
      "came",
      "in the gap",
    ]);
  },
  { usesNewTab: true },
);
