/** Tests the messages that a ruler sends to mocks of chat services. Times are simulated seconds. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type ChatName, ChatService } from "../../../fixtures/ruler/chat-services.ts";
import { lineAt, RulerHarness, type RunningRuler } from "../../../fixtures/ruler/harness.ts";
import { ZERO_MS } from "../../../fixtures/ruler/receivers.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { Random } from "../../sim/random.ts";
import { createTestNotification } from "./alert-message.ts";
import { createTemplateFormat } from "./body-template.ts";
import { CHAT_FORMATS } from "./chat-formats.ts";

const RULE = {
  alert: "Errors",
  expr: 'sum by (app) (count_over_time({app=~".+"}[40s]))',
  annotations: { summary: "{{ $value }} in {{ $labels.app }}" },
};

function setUp(name: ChatName, apps = ["shop"]) {
  const harness = new RulerHarness().setRules(RULE);
  harness.setLines(apps.map((app) => lineAt(1, { app }, "card declined")));
  const chat = new ChatService(name, () => harness.clock.nowMs());
  const post = harness.post.bind(harness);
  harness.post = async (endpoint, request, clock) =>
    endpoint.url.includes("chat.test")
      ? chat.post(new Headers(request.headers), request.body)
      : await post(endpoint, request, clock);
  const settings = {
    webhook_url: "http://chat.test/s3cret",
    webhook_format: name,
    page_url: "https://logs.example",
    evaluation_interval: "10s",
  };
  const start = (ruler = {}, id = "a") => harness.start({ id, ruler: { ...settings, ...ruler } });
  const listStatuses = () => chat.messages.map(({ text }) => /\w[\w ]+/.exec(text)![0]);
  return { harness, chat, start, listStatuses };
}

async function listReceivers({ request }: RunningRuler) {
  return JSON.parse((await request("GET", "/prometheus/api/v1/alerts/receivers")).body).data
    .receivers;
}

const HOSTILE_TEXTS = [
  "`",
  "```",
  "\n```\n",
  "\\",
  "\r\n",
  " ",
  "&",
  "<",
  ">",
  ")",
  "|",
  "@everyone",
  "_@channel",
  "<!here>",
  "<@U123>",
  "<https://x.example|INJECTED>",
  "[INJECTED](https://x.example)",
  "*INJECTED*",
  "\n# INJECTED",
  "😀",
  "\ud83d",
  "\x1b[31m",
  "語",
];

for (const format of CHAT_FORMATS) {
  const name = format.name as ChatName;

  test(`${name} gets one message for each change and one reminder, also across restarts`, async () => {
    const { harness, chat, start, listStatuses } = setUp(name);
    harness.setRules({ ...RULE, annotations: { ...RULE.annotations, lokits_sample_lines: 3 } });
    for (const second of [15, 35, 55, 90]) {
      const { stop } = await start({ webhook_repeat_interval: "20s" });
      await harness.advanceTo(second);
      await stop();
    }
    assert.deepEqual(listStatuses(), ["Firing", "Still firing", "Resolved"]);
    assert.deepEqual(chat.rejections, []);
    assert.match(
      chat.messages[0]!.text,
      /Errors \(t\).*1 in shop\napp=shop\nvalue 1, .*\n\ncard declined/s,
    );
    assert.match(chat.messages[2]!.text, /app=shop\nfired for 40s/);
    for (const { link } of chat.messages)
      assert.match(link!, /^https:\/\/logs.example\/#tenant=t&q=.*shop.*&to=\d+$/);
  });

  test(`${name} gets no log lines unless the rule asks for them`, async () => {
    const { harness, chat, start, listStatuses } = setUp(name);
    await start();
    await harness.advanceTo(15);
    assert.deepEqual(listStatuses(), ["Firing"]);
    assert.doesNotMatch(JSON.stringify([chat.messages, harness.alerts()]), /declined/);
  });

  test(`${name} is told of each of many alerts once, within its rate limit`, async () => {
    const apps = Array.from({ length: 135 }, (_, index) => `app${index}`);
    const { harness, chat, start } = setUp(name, apps);
    await start();
    await harness.advanceTo(100);
    assert.deepEqual(chat.rejections, []);
    assert.ok(chat.messages.length < 25);
    const named = chat.messages.flatMap(({ text }) => text.match(/(?<=app=)\w+/g)!);
    assert.deepEqual(named.sort(), [...apps, ...apps].sort());
    assert.doesNotMatch(JSON.stringify(chat.messages), /declined/);
  });

  test(`${name} gets any text within its size limit, without mentions or markup`, () => {
    const random = new Random(1);
    const generate = () =>
      Array.from({ length: random.int(1, 9) }, () =>
        random.pick(HOSTILE_TEXTS).repeat(random.pick([1, 1, 2, 700])),
      ).join("");
    const createAlert = () => {
      const labels = [
        ["alertname", generate()],
        ["app", generate()],
      ] as const;
      const notification = createTestNotification(0, labels, `https://logs.example/#${generate()}`);
      notification.alert.lines = generate();
      return { ...notification, annotations: [["summary", generate()]] as const };
    };
    for (let round = 0; round < 150; round++) {
      const chat = new ChatService(name, () => 0);
      const { headers, body } = format.encode(
        Array.from({ length: round % 10 ? 1 : 12 }, createAlert),
        "t",
      );
      chat.post(new Headers(headers), utf8(body));
      assert.deepEqual(chat.rejections, []);
      const { markup, mentions, link } = chat.messages[0]!;
      assert.deepEqual(mentions, []);
      assert.match(link!, /^https:\/\/logs.example\/[\w.~%/?#&=+:-]*$/);
      assert.match(
        markup,
        /^(🔴 Firing: \n\n(<[^\s<>|]+\|Show logs>|\[Show logs\]\([^\s()]+\)))?$/u,
      );
    }
  });

  test(`the mock of ${name} rejects a message that is too long, and too many`, () => {
    const chat = new ChatService(name, () => 0);
    const { headers, body } = format.encode([createTestNotification(0, [], "")], "t");
    const post = (text: string) => chat.post(new Headers(headers), utf8(text)).status;
    assert.equal(post(body.replace("test", "x".repeat(4096))), 400);
    assert.ok(Array.from({ length: 60 }, () => post(body)).includes(429));
  });
}

test("after a 429 the ruler waits as told, and then sends both changes in order", async () => {
  const { harness, chat, start, listStatuses } = setUp("discord");
  chat.blockedUntilMs = ZERO_MS + 65_000;
  const running = await start();
  await harness.advanceTo(60);
  assert.equal((await listReceivers(running))[1].health, "err");
  await harness.advanceTo(100);
  assert.deepEqual([chat.rejections, listStatuses()], [["rate_limited"], ["Firing", "Resolved"]]);
  const { health, lastError } = (await listReceivers(running))[1];
  assert.deepEqual([health, lastError], ["ok", "bad response status 429: rate_limited"]);
});

for (const [path, retryAfter, seconds] of [
  ["/api/webhooks/1/token", "20000", 20],
  ["/api/v10/webhooks/1/token", "20", 20],
  ["/hook", new Date(ZERO_MS + 30_000).toUTCString(), 20],
  ["/hook", "86400", 300],
] as const) {
  test(`a Retry-After of ${retryAfter} from ${path} delays a message by ${seconds} s`, async () => {
    const { harness, start } = setUp("discord");
    const timesMs: number[] = [];
    harness.post = async () => {
      const status = timesMs.push(harness.clock.nowMs()) === 1 ? 429 : 200;
      return new Response("", { status, headers: { "Retry-After": retryAfter } });
    };
    await start({ webhook_url: `http://chat.test${path}`, alertmanager_url: "", remote_write: {} });
    await harness.advanceTo(400);
    assert.equal(Math.round((timesMs[1]! - timesMs[0]!) / 1000), seconds);
  });
}

test("messages that wait while their groups move to another ruler are sent once", async () => {
  const { harness, chat, start } = setUp("slack");
  const names = ["A", "B", "C", "D", "E", "F"];
  const groups = names.map((name) => ({
    name: `${name} group`,
    rules: [{ alert: name, expr: "vector(1)" }],
  }));
  harness.files.set("t/r.yaml", JSON.stringify({ groups }));
  chat.blockedUntilMs = ZERO_MS + 25_000;
  await start({ enable_sharding: true });
  await harness.advanceTo(15);
  await start({ enable_sharding: true }, "b");
  await harness.advanceTo(60);
  assert.ok(chat.rejections.length > 1, "both rulers have sent");
  assert.deepEqual(chat.messages.map(({ text }) => /`(\w)/.exec(text)![1]).sort(), names);
});

test("tenants that share a webhook share its rate limit", async () => {
  const { harness, chat, start } = setUp("slack");
  harness.setRules({ alert: "A", expr: "vector(1)" });
  harness.files.set("u/r.yaml", harness.files.get("t/r.yaml")!);
  await start();
  await harness.advanceTo(15);
  assert.deepEqual([chat.messages.length, chat.rejections], [2, []]);
});

test("a chat service's rejection of the default body is reported with the remedy", async () => {
  for (const name of ["slack", "discord"] as const) {
    const { harness, start } = setUp(name);
    const running = await start({ webhook_format: "", alertmanager_url: "dns+http://gone.test" });
    await harness.advanceTo(15);
    const [alertmanager, webhook] = await listReceivers(running);
    assert.deepEqual(
      [alertmanager.health, webhook.health, webhook.address],
      ["err", "err", "http://chat.test"],
    );
    assert.match(alertmanager.lastError, /DNS/);
    assert.match(webhook.lastError, /400: invalid_payload; .* set ruler.webhook_format$/);
  }
});

test("the manual's templates give Teams a card and Google Chat only text, in which logs cannot mention", () => {
  const page = readFileSync(
    new URL("../../../docs/alert/notifications.md", import.meta.url),
    "utf8",
  );
  const lines = `<users/all> "${"語".repeat(20_000)}`;
  const notification = createTestNotification(0, [["alertname", "A"]], "https://logs.example/");
  notification.alert.lines = lines;
  const [teams, google] = [...page.matchAll(/webhook_template: >-\n(.*?)```/gs)].map(([, text]) => {
    const { body } = createTemplateFormat(text!, "application/json").encode([notification], "t");
    assert.ok(utf8(body).length < 28_000);
    return JSON.parse(body);
  });
  const { body, actions } = teams.attachments[0].content;
  assert.match(body[0].inlines[0].text, /^Firing: A.*<users\/all> "語/s);
  assert.equal(actions[0].url, "https://logs.example/");
  assert.deepEqual(Object.keys(google), ["text"]);
  assert.match(google.text, /^```\nFiring: A.*<\u200busers\/all>.*```\nhttps:\/\/logs.example\/$/s);
});
