/**
 * Encodes alerts for chat services, within their limits. Slack has no way to escape its markup, and
 * compatible services ignore the switches that turn it off. So all text from rules and logs goes
 * into code spans and blocks, which it cannot close.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { truncate } from "../evaluation/sample-lines.ts";
import {
  type AlertMessage,
  type AlertRequest,
  describeAlert,
  type MessageFormat,
  summarizeAlerts,
} from "./alert-message.ts";

interface ChatService extends Omit<MessageFormat, "encode"> {
  render(message: AlertMessage): string;
  fits(text: string): boolean;
  wrap(text: string, message: AlertMessage): Omit<AlertRequest, "count">;
}

/** More waiting alerts than this share messages, or the last would arrive minutes late. */
const MAX_SINGLE_MESSAGES = 10;
const ZERO_WIDTH_SPACE = "\u200b";
const FENCE = "```";
const JSON_TYPE = { "content-type": "application/json" };
const DISCORD_SUPPRESS_EMBEDS = 1 << 2;

const SLACK: ChatService = {
  name: "slack",
  // One message a second, with a margin for uneven latency.
  rateLimit: { intervalMs: 1100, burst: 1 },
  render: (message) =>
    escapeForSlack(renderMarkdown(message)) +
    (message.link && `\n<${escapeForSlack(message.link)}|Show logs>`),
  // Slack splits a longer text, which would cut the code block in two.
  fits: (text) => text.length <= 4000,
  wrap: (text) => ({
    headers: JSON_TYPE,
    body: JSON.stringify({ text, unfurl_links: false, unfurl_media: false }),
  }),
};

const DISCORD: ChatService = {
  name: "discord",
  // Discord publishes no fixed rate. A 429 names the time to wait.
  rateLimit: { intervalMs: 2000, burst: 1 },
  render: (message) => renderMarkdown(message) + (message.link && `\n[Show logs](${message.link})`),
  fits: (text) => text.length <= 2000,
  wrap: (content) => ({
    headers: { ...JSON_TYPE, "user-agent": "DiscordBot (lokits, 1)" },
    // Without this, Discord reports success even for a message that it does not save.
    parameters: { wait: "true" },
    body: JSON.stringify({
      content,
      allowed_mentions: { parse: [] },
      flags: DISCORD_SUPPRESS_EMBEDS,
    }),
  }),
};

const NTFY: ChatService = {
  name: "ntfy",
  rateLimit: { intervalMs: 5000, burst: 20 },
  render: ({ details }) => details,
  // A longer body becomes an attachment.
  fits: (text) => utf8(text).length < 4096,
  wrap: (body, { status, subject, link, isFiring }) => ({
    body,
    headers: {
      "content-type": "text/plain; charset=utf-8",
      // An encoded word of RFC 2047.
      "x-title": `=?UTF-8?B?${(utf8(`${status}: ${subject}`)).toBase64()}?=`,
      "x-tags": isFiring ? "rotating_light" : "white_check_mark",
      ...(link !== "" && { "x-click": link }),
    },
  }),
};

export const CHAT_FORMATS: readonly MessageFormat[] = [SLACK, DISCORD, NTFY].map(createFormat);

function createFormat({ name, rateLimit, render, fits, wrap }: ChatService): MessageFormat {
  return {
    name,
    rateLimit,
    encode(waiting, tenant) {
      const summarize = (count: number) => summarizeAlerts(waiting.slice(0, count), tenant);
      const maxCount = waiting.length > MAX_SINGLE_MESSAGES ? waiting.length : 1;
      const count = findLargest(maxCount, (candidate) => fits(render(summarize(candidate))));
      const message = count > 1 ? summarize(count) : describeAlert(waiting[0]!, tenant);
      const cut = (chars: number) =>
        render({ ...message, details: truncate(message.details, chars) });
      const text = cut(findLargest(message.details.length, (chars) => fits(cut(chars))));
      return { ...wrap(text, message), count };
    },
  };
}

/** Returns the largest number up to `max` that passes the test, or else 1. */
function findLargest(max: number, passes: (value: number) => boolean): number {
  if (max === 1 || passes(max)) return max;
  let low = 1;
  for (let high = max; high - low > 1;) {
    const middle = (low + high) >> 1;
    if (passes(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function renderMarkdown({ isFiring, status, subject, details }: AlertMessage): string {
  const name = breakMentions(subject.replace(/[`\\]/g, "'"));
  return `${isFiring ? "🔴" : "🟢"} ${status}: \`${name}\`\n${toCodeBlock(details)}`;
}

export function toCodeBlock(text: string): string {
  return `${FENCE}\n${breakMentions(text).replace(/`(?=`)/g, `$&${ZERO_WIDTH_SPACE}`)}\n${FENCE}`;
}

/** Some services look for mentions in code too. An email address stays as it is. */
function breakMentions(text: string): string {
  return text.replace(/(?<![a-z\d])@|@(?=everyone|here)|<(?=[!#])/gi, `$&${ZERO_WIDTH_SPACE}`);
}

function escapeForSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}
