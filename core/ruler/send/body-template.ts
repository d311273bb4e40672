/** Builds the webhook's body from a Go template, with one request for each alert. */

import { labelValue } from "../../lib/labels/labels.ts";
import { isShortCircuit } from "../../lib/template/function-table.ts";
import { define, type FunctionTable } from "../../lib/template/functions.ts";
import { TemplateBudget } from "../../lib/template/limits.ts";
import { parseTemplate } from "../../lib/template/parse.ts";
import { runTemplate } from "../../lib/template/run.ts";
import { SPRIG_VALUES } from "../../lib/template/sprig/values.ts";
import { createRegexCache } from "../../lib/template/template.ts";
import { BadRequest } from "../../model/errors.ts";
import { msToNs } from "../../model/time.ts";
import type { AlertNotification } from "../evaluation/context.ts";
import { FUNCTIONS, labelMap } from "../template/functions.ts";
import { createTestNotification, describeAlert, type MessageFormat } from "./alert-message.ts";
import { toCodeBlock } from "./chat-formats.ts";

const BODY_FUNCTIONS: FunctionTable = {
  ...FUNCTIONS,
  toJson: SPRIG_VALUES["toJson"]!,
  codeBlock: define(["string"], ([text]) => toCodeBlock(text)),
};

/** Text that breaks a JSON string unless it is encoded. */
const PROBE_TEXT = 'a "b" \\ c';

/** Throws BadRequest if the template is invalid, or would put unencoded log text into JSON. */
export function createTemplateFormat(text: string, contentType: string): MessageFormat {
  const name = "template";
  const isDefined = (word: string) => isShortCircuit(word) || Object.hasOwn(BODY_FUNCTIONS, word);
  const source = { name, text, trees: parseTemplate(name, text, isDefined) };
  const regex = createRegexCache();
  const expand = (notification: AlertNotification, tenant: string) => {
    const timeNs = msToNs(notification.startsAtMs);
    const body = runTemplate(source, toTemplateData(notification, tenant), {
      row: { line: "", timeNs },
      now: () => timeNs,
      regex,
      budget: new TemplateBudget(),
      find: (word) => BODY_FUNCTIONS[word],
    });
    if (/\bjson\b/i.test(contentType) && text.includes("{{")) checkJson(body);
    return body;
  };
  for (const probe of createProbes(text)) {
    checkFields(text, Object.keys(toTemplateData(probe, "tenant")));
    expand(probe, "tenant");
  }
  return {
    name,
    rateLimit: { intervalMs: 1000, burst: 1 },
    encode: ([first], tenant) => ({
      count: 1,
      body: expand(first!, tenant),
      headers: { "content-type": contentType },
    }),
  };
}

function toTemplateData(notification: AlertNotification, tenant: string) {
  const { alert, state, labels, annotations, startsAtMs, endsAtMs } = notification;
  const { status, subject, details, link } = describeAlert(notification, tenant);
  return {
    Status: state,
    Name: labelValue(labels, "alertname"),
    Tenant: tenant,
    Labels: labelMap(labels),
    Annotations: labelMap(annotations),
    Value: alert.value,
    Lines: alert.lines ?? "",
    StartsAt: new Date(startsAtMs).toISOString(),
    EndsAt: state === "resolved" ? new Date(endsAtMs).toISOString() : "",
    URL: link,
    Text: `${status}: ${subject}\n${details}`,
  };
}

/** Every word of the template is a label and an annotation of these, since it may name one. */
function createProbes(template: string): AlertNotification[] {
  const names = new Set(["alertname", ...(template.match(/\w+/g) ?? [])]);
  const labels = [...names].sort().map((name) => [name, PROBE_TEXT] as const);
  const probe = { ...createTestNotification(0, labels, ""), annotations: labels };
  probe.alert.lines = PROBE_TEXT;
  return [probe, { ...probe, state: "resolved" }];
}

/** The template engine takes the data for a map, in which a misspelt field is merely empty. */
function checkFields(template: string, fields: readonly string[]): void {
  const actions = (template.match(/\{\{.*?\}\}/gs) ?? [])
    .join()
    .replace(/"(\\.|[^"\\])*"|`[^`]*`/g, "");
  const unknown = actions.match(/(?<=[^\w)]\.)[A-Z]\w*/g)?.find((name) => !fields.includes(name));
  if (unknown !== undefined)
    throw new BadRequest(`.${unknown} is not one of the fields ${fields.join(", ")}`);
}

function checkJson(body: string): void {
  try {
    JSON.parse(body);
  } catch {
    throw new BadRequest(
      "the body is not valid JSON: write values as {{ toJson .Text }}, without quotes, or set another Content-Type in webhook_headers",
    );
  }
}
