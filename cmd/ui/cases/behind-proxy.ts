/**
 * Browser test of a typical deployment: authentication, two tenants, nginx configured as in the
 * manual, a path prefix, and plain HTTP. Also tests how long a sign-in lasts.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../../scripts/integration/free-port.ts";
import { eventually, withBackgroundProcess } from "../../testing/external-programs.ts";
import { inFolder } from "../../testing/process.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { INSECURE_HOST } from "../testing/browser.ts";
import { uiTest } from "../testing/fixture.ts";
import { createStream, push, startUiServer } from "../testing/server.ts";
import { KEYS, User } from "../testing/user.ts";

const PASSWORD = "open sésame";
const TOKEN = "0123456789abcdef0123456789abcdef";

async function withNginx(
  use: (proxyUrl: string, serverUrl: string) => Promise<void>,
): Promise<void> {
  await inFolder(async (folder) => {
    await writeFile(join(folder, "token"), TOKEN);
    const server = await startUiServer(`
querier: {multi_tenant_queries_enabled: true}
auth:
  users: [{name: ann, password_hash: "${await Bun.password.hash(PASSWORD, { algorithm: "bcrypt", cost: 10 })}", read: [shop, bank], admin: [shop]}]
  tokens: [{name: shipper, token_file: ${folder}/token, read: ["*"], write: ["*"]}]
`);
    try {
      const manual = await readFile(
        new URL("../../../docs/query/web-ui.md", import.meta.url),
        "utf8",
      );
      const location = /```nginx\n([^`]+)/
        .exec(manual)![1]!
        .replace("http://127.0.0.1:3100", server.url);
      const port = await freePort();
      const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
        (name) => `${name}_temp_path ${name};`,
      );
      await writeFile(
        join(folder, "nginx.conf"),
        `daemon off; master_process off; pid pid; events {}
        http { access_log off; ${folders.join(" ")} server { listen 127.0.0.1:${port}; ${location} } }`,
      );
      await withBackgroundProcess(
        "nginx",
        ["-p", folder, "-c", "nginx.conf", "-e", "stderr"],
        async () => {
          await eventually(() => fetch(`http://127.0.0.1:${port}/logs/ready`));
          await use(`http://${INSECURE_HOST}:${port}/logs/`, server.url);
        },
      );
    } finally {
      await server.stop();
    }
  });
}

uiTest(
  "behind nginx, signed in, with two tenants: search, live, share, delete and undo",
  ({ page, user }) =>
    withNginx(async (proxyUrl, serverUrl) => {
      const pushLine = (tenant: string, line: string) =>
        push(serverUrl, [createStream({ app: "till" }, [line])], {
          "X-Scope-OrgID": tenant,
          Authorization: `Bearer ${TOKEN}`,
        });
      const expectLines = (...lines: string[]) =>
        eventually(async () =>
          assert.deepEqual(await page.locator("#lines .text").allTextContents(), lines),
        );
      await pushLine("shop", "tea sold");
      await pushLine("bank", "loan given");
      // Sign in as ann, who starts in the tenant "shop".
      await user.visit(proxyUrl);
      assert.equal(await page.evaluate(() => isSecureContext), false);
      await user.activate(page.getByText("Stay signed in"));
      await user.fill("Name", "ann");
      await user.fill("Password", "wrong", "Enter");
      await user.waitForText("Invalid name or password");
      await checkAccessibility(page, "sign-in");
      await user.fill("Password", PASSWORD, "Enter");
      await user.activate("till");
      await expectLines("tea sold");

      // Live tail shows only that tenant's lines.
      await user.activate("Live");
      await user.waitForText("Following");
      await pushLine("bank", "loan paid");
      await pushLine("shop", "cake sold");
      await expectLines("tea sold", "cake sold");

      await user.activate("Share");
      await user.activate("Copy link");
      await user.waitForText("link copied");
      // The clipboard API is unavailable over plain HTTP, so read the link by pasting it into the
      // find box.
      await user.pressKeys("Escape", KEYS.find, "Control+v");
      const link = await page.locator("#find").inputValue();
      assert.ok(link.startsWith(`${proxyUrl}#tenant=shop&q=`), link);
      await user.visit(link);
      await expectLines("cake sold", "tea sold");

      // Delete a line, and then undo the deletion.
      for (const name of ["Deletes", "New delete"]) await user.activate(name);
      await user.fill("Search or log query", '{app="till"} |= "tea"');
      for (const name of ["Delete 1 line", "Search"]) await user.activate(name);
      await expectLines("cake sold");
      for (const name of ["Deletes", "Undo"]) await user.activate(name);
      await user.waitForText("Nothing has been deleted");
      // In the tenant "bank", ann may read but not delete.
      await user.activate("ann · shop");
      await checkAccessibility(page, "tenants");
      await user.activate("bank");
      await user.waitForText("you need the permission admin");
      await user.activate("Search");
      await expectLines("loan paid", "loan given");
      for (const name of ["ann · bank", "All tenants"]) await user.activate(name);
      await expectLines("cake sold", "loan paid", "loan given", "tea sold");
      // Select the first line and open its context, which comes from that line's tenant.
      await user.pressKeys(KEYS.nextLine, KEYS.showContext);
      await user.waitForText("tea sold", "dialog");
      await user.pressKeys("Escape");

      // The token may read any tenant, so the user has to type one in.
      for (const name of [/^ann/, "Sign out", "Token"]) await user.activate(name);
      await user.fill("Token", TOKEN, "Enter");
      await user.fill("Tenant, or several as a|b", "bank", "Enter");
      await user.activate("till");
      await expectLines("loan paid", "loan given");
      await user.leave();
    }),
  { requiredPrograms: ["nginx"], usesNewTab: true, expectedErrors: /status of 401/ },
);

uiTest(
  "a token is kept only on request, and then lasts across reloads and tabs until the user signs out",
  async ({ page, user }) => {
    const sha256 = createHash("sha256").update(TOKEN).digest("hex");
    const server = await startUiServer(
      `auth: {tokens: [{name: reader, sha256: "${sha256}", read: [shop]}]}`,
    );
    try {
      await user.visit(server.url);
      await user.fill("Token", TOKEN, "Enter");
      await user.waitForText("reader · shop");
      const stored = await page.evaluate(() => JSON.stringify([sessionStorage, localStorage]));
      assert.ok(!stored.includes(TOKEN));
      await page.reload();
      await user.activate(page.getByText("Stay signed in"));
      await user.fill("Token", TOKEN, "Enter");
      await user.waitForText("reader · shop");
      await page.reload();
      await user.waitForText("reader · shop");

      const secondTab = new User(await page.context().newPage(), { byKeyboard: false });
      await secondTab.visit(server.url);
      for (const name of ["reader · shop", "Sign out"]) await secondTab.activate(name);
      await secondTab.waitForText("Sign in to");
      await user.waitForText("Sign in to");
      await Promise.all([user.leave(), secondTab.leave()]);
    } finally {
      await server.stop();
    }
  },
  { usesNewTab: true, expectedErrors: /status of 401/ },
);
