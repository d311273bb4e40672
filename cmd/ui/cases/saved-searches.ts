/** Browser tests of saved searches and history, with several tabs and several users. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { uiTest } from "../testing/fixture.ts";
import { startUiServer } from "../testing/server.ts";
import { User } from "../testing/user.ts";

async function save(user: User, name: string): Promise<void> {
  await user.activate("Saved");
  await user.fill("Search name", name, "Enter");
}

uiTest(
  "two tabs keep each other's saved searches and history, and a name is replaced only on request",
  async ({ page, user, url, open }) => {
    await open('{app="web"}');
    const other = new User(await page.context().newPage(), { byKeyboard: false });
    await other.visit(`${url}/#q={app="payments"}`);
    await other.waitUntilSettled();
    await save(other, "Payments");
    await save(user, "Web");
    await other.waitForText('{app="web"}', "dialog");

    await user.fill("Search name", "Payments", "Enter");
    await user.waitForText("A search named Payments already exists");
    const savedQueries = () => page.locator("dialog .item code").allTextContents();
    assert.deepEqual((await savedQueries()).slice(0, 2), ['{app="payments"}', '{app="web"}']);
    await user.activate("Replace it");
    assert.deepEqual((await savedQueries()).slice(0, 2), ['{app="web"}', '{app="web"}']);

    await user.pressKeys("Escape");
    await user.fill("Query", '{app="database"}', "Enter");
    await user.activate("History");
    await user.waitForText('{app="database"}{app="payments"}{app="web"}', "dialog");
  },
  { usesNewTab: true },
);

uiTest(
  "the next user of a browser sees neither the saved searches nor the history of the last",
  async ({ page, user }) => {
    const token = (name: string) => name.repeat(11);
    const entry = (name: string) =>
      `{name: ${name}, sha256: "${createHash("sha256").update(token(name)).digest("hex")}", read: [shop]}`;
    const server = await startUiServer(`auth: {tokens: [${entry("ann")}, ${entry("bob")}]}`);
    const signIn = async (name: string) => {
      // The previous session ends without "Sign out", as when its tab is closed.
      if (page.url().startsWith(server.url)) await page.evaluate(() => sessionStorage.clear());
      await user.visit(`${server.url}/#screen=search`);
      await user.fill("Token", token(name), "Enter");
      await user.waitForText(`${name} · shop`);
    };
    const readDialog = async (name: string) => {
      await user.activate(name);
      const text = await page.locator("dialog").innerText();
      await user.pressKeys("Escape");
      return text;
    };
    try {
      await signIn("ann");
      await user.fill("Query", "salary", "Enter");
      await user.waitUntilSettled();
      await save(user, "Mine");
      await signIn("bob");
      for (const name of ["Saved", "History"])
        assert.doesNotMatch(await readDialog(name), /salary/);
      await signIn("ann");
      for (const name of ["Saved", "History"]) assert.match(await readDialog(name), /salary/);
      await user.leave();
    } finally {
      await server.stop();
    }
  },
  { usesNewTab: true, expectedErrors: /status of 401/ },
);
