/** Reads the `webhook_*` keys that say how and when the webhook is called. */

import { BadRequest } from "../../model/errors.ts";
import type { MessageFormat } from "./alert-message.ts";
import { createTemplateFormat } from "./body-template.ts";
import { CHAT_FORMATS } from "./chat-formats.ts";
import type { UntypedBlock } from "./untyped-block.ts";
import { chooseWebhookFormat, DEFAULT_WEBHOOK_FORMAT } from "./webhook-format.ts";

export interface WebhookSettings {
  /** Undefined for Alertmanager's body. */
  readonly format: MessageFormat | undefined;
  /** With names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** How often a firing alert is sent again; 0 for never. */
  readonly repeatMs: number;
}

const DEFAULT_REPEAT_MS = 4 * 3_600_000;

/** Throws BadRequest if a setting is invalid. */
export function readWebhookSettings(block: UntypedBlock): WebhookSettings {
  const headers = block.withKeyContext("webhook_headers", () => readHeaders(block));
  const format = readFormat(block, headers["content-type"] ?? "application/json");
  const usesDefaultRepeat = format !== undefined && block.text("webhook_repeat_interval") === "";
  const repeatMs = usesDefaultRepeat
    ? DEFAULT_REPEAT_MS
    : block.getDurationMs("webhook_repeat_interval");
  return { format, headers, repeatMs };
}

function readFormat(block: UntypedBlock, contentType: string): MessageFormat | undefined {
  const name = chooseWebhookFormat((key) => block.text(key));
  const template = block.text("webhook_template");
  if (template !== "") {
    if (name !== "template")
      throw new BadRequest(`set ${block.path}.webhook_format or webhook_template, not both`);
    return block.withKeyContext("webhook_template", () =>
      createTemplateFormat(template, contentType),
    );
  }
  const format = CHAT_FORMATS.find((candidate) => candidate.name === name);
  if (format !== undefined || name === DEFAULT_WEBHOOK_FORMAT) return format;
  const names = CHAT_FORMATS.map((candidate) => candidate.name).join(", ");
  throw new BadRequest(
    `${block.path}.webhook_format is ${name}, want ${names} or ${DEFAULT_WEBHOOK_FORMAT}`,
  );
}

function readHeaders(block: UntypedBlock): Record<string, string> {
  if (block.text("webhook_headers") !== "")
    throw new BadRequest("want a mapping of header names to values");
  const headers = Object.entries(block.texts("webhook_headers")).map(([name, text]) => {
    const value = text.trim();
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name))
      throw new BadRequest(`${JSON.stringify(name)} is not a header name`);
    if (/[^\t\x20-\x7e]/.test(value))
      throw new BadRequest(`the value of ${name} must be one line of ASCII`);
    return [name.toLowerCase(), value];
  });
  return Object.fromEntries(headers);
}
