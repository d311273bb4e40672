/**
 * The ruler's HTTP routes: Loki's API for managing rule groups (under `/loki/api/v1` and
 * `/api/prom`), and the Prometheus API for the current state of rules and alerts.
 */

import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { type RuleApi, type RuleFilter, ServerError } from "../../ports/rules.ts";
import { grantedRuleNamespaces } from "../auth/grants.ts";
import { setAuditDetails } from "../http/audit-log.ts";
import { getCredential } from "../http/auth-middleware.ts";
import { textResponse } from "../http/errors.ts";
import { readBodyWithTimeout } from "../http/form.ts";
import { getLabelPolicy } from "../http/label-policy.ts";
import { parseRequestUrl } from "../http/request-url.ts";
import { JSON_TYPE, jsonResponse, sizedResponse } from "../http/responses.ts";
import { type Handler, type Route, type RouteCall, type RouteDoc, route } from "../http/route.ts";
import type { HttpSettings } from "../http/services.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";

const MAX_GROUP_BYTES = 1024 * 1024;

const ACCEPTED_BODY = '{"status":"success","data":null,"errorType":"","error":""}';

/** Creates the routes. The ruler is looked up on each request, so that it can be loaded lazily. */
export function ruleRoutes(
  getRuler: () => Promise<RuleApi>,
  { settings, clock }: { readonly settings: HttpSettings; readonly clock: Clock },
): Route[] {
  type Operation<T> = (api: RuleApi, call: RuleCall) => Promise<T>;
  const createHandler =
    <T>(operation: Operation<T>, respond: (value: T) => Response): Handler =>
    async (call) => {
      const tenant = resolveTenant(call.request.headers.get(TENANT_HEADER), settings);
      try {
        const namespace = decodeName(call.params["namespace"]);
        const group = decodeName(call.params["group"]);
        return respond(await operation(await getRuler(), { ...call, tenant, namespace, group }));
      } catch (error) {
        if (error instanceof ServerError) return textResponse(500, error.json);
        throw error;
      }
    };
  const jsonHandler = (operation: Operation<string>) =>
    createHandler(operation, (text) => jsonResponse(text, JSON_TYPE.noCharset));
  const yamlHandler = (operation: Operation<string>) =>
    createHandler(operation, (text) =>
      sizedResponse(text, { headers: { "Content-Type": "application/yaml" } }),
    );
  const mutationHandler = (operation: Operation<void>) =>
    createHandler(operation, () => jsonResponse(ACCEPTED_BODY, JSON_TYPE.noCharset, 202));

  const listRules = jsonHandler((api, { tenant, request, signal }) =>
    api.rules(tenant, parseFilter(request), signal),
  );
  const listAlerts = jsonHandler((api, { tenant, request, signal }) =>
    api.alerts(tenant, { policy: getLabelPolicy(request) }, signal),
  );
  const listReceivers = jsonHandler((api, { tenant, signal }) => api.receivers(tenant, signal));
  const sendTest = jsonHandler((api, { tenant }) => api.sendTest(tenant));
  const listGroups = yamlHandler((api, { tenant, namespace, request }) => {
    // A restricted request gets here only if its credential owns namespaces.
    const owned =
      getLabelPolicy(request) && grantedRuleNamespaces(getCredential(request)!.grants, [tenant]);
    return api.list(tenant, namespace ?? owned);
  });
  const getGroup = yamlHandler((api, { tenant, namespace, group }) =>
    api.get(tenant, namespace!, group!),
  );
  const removeGroups = mutationHandler((api, { tenant, namespace, group }) =>
    api.remove(tenant, namespace!, group),
  );
  const setGroup = mutationHandler(async (api, { tenant, namespace, request }) => {
    const body = await readBodyWithTimeout(request, MAX_GROUP_BYTES, {
      clock,
      ms: settings.readTimeoutMs,
      tooLargeError: tooLarge,
    });
    const isStrict = parseRequestUrl(request).searchParams.get("strict") === "true";
    const permitted = getLabelPolicy(request)?.get(tenant);
    const group = await api.set(tenant, namespace!, body, { isStrict, permitted });
    setAuditDetails(request, { fields: { group } });
  });
  return [
    route(["GET"], "/prometheus/api/v1/rules", listRules, RULE_DOCS.rules),
    route(["GET"], "/prometheus/api/v1/alerts", listAlerts, RULE_DOCS.alerts),
    // Gateways send every path with this prefix to the ruler.
    route(["GET"], "/prometheus/api/v1/alerts/receivers", listReceivers, RULE_DOCS.receivers),
    route(["POST"], "/prometheus/api/v1/alerts/test", sendTest, RULE_DOCS.test),
    ...["/loki/api/v1/rules", "/api/prom/rules"].flatMap((path): Route[] => [
      route(["GET"], path, listGroups, RULE_DOCS.all),
      {
        ...RULE_DOCS.namespace,
        path: `${path}/:namespace`,
        methods: { GET: listGroups, POST: setGroup, DELETE: removeGroups },
      },
      {
        ...RULE_DOCS.group,
        path: `${path}/:namespace/:group`,
        // A group gets its name from a request body, where a slash is valid.
        allowsSlashIn: "group",
        methods: { GET: getGroup, DELETE: removeGroups },
      },
    ]),
  ];
}

function tooLarge(bytes: number): BadRequest {
  return new BadRequest(`rule group too large: ${bytes} bytes, limit ${MAX_GROUP_BYTES}`, {
    status: 413,
  });
}

interface RuleCall extends RouteCall {
  readonly tenant: Tenant;
  readonly namespace: string | undefined;
  readonly group: string | undefined;
}

/** Decodes a second time, as Loki does, because Grafana sends a slash as `%252F`. */
function decodeName(name: string | undefined): string | undefined {
  if (name === undefined) return undefined;
  try {
    return decodeURIComponent(name);
  } catch {
    // Finds a `%` that lacks its two hex digits, along with up to two characters for the message.
    const invalidEscape = /%(?![\da-f]{2}).{0,2}/i.exec(name)?.[0] ?? name;
    throw new ServerError(`invalid URL escape ${quote(invalidEscape)}`);
  }
}

function parseFilter(request: Request): RuleFilter {
  const params = parseRequestUrl(request).searchParams;
  const getValues = (name: string) => [...params.getAll(`${name}[]`), ...params.getAll(name)];
  const type = params.get("type")?.toLowerCase();
  return {
    type: type === "alert" || type === "record" ? type : undefined,
    files: getValues("file"),
    groups: getValues("rule_group"),
    names: getValues("rule_name"),
    policy: getLabelPolicy(request),
    withoutAlerts: params.get("exclude_alerts") === "true",
  };
}

const NO_RULER_MESSAGE =
  "this process has no ruler: set ruler.storage and a target that includes the ruler";

function rejectWith(status: number, reason: string): () => Promise<never> {
  return () => Promise.reject(new BadRequest(reason, { status }));
}

/**
 * The fallback without a ruler. Grafana lists rules for every data source, and treats a missing
 * route as a broken server.
 */
export const NO_RULER: RuleApi = {
  list: rejectWith(404, "no rule groups found"),
  get: rejectWith(404, "group does not exist"),
  set: rejectWith(405, NO_RULER_MESSAGE),
  remove: rejectWith(405, NO_RULER_MESSAGE),
  sendTest: rejectWith(405, NO_RULER_MESSAGE),
  receivers: async () => '{"status":"success","data":{"receivers":[]}}',
  rules: async () => '{"status":"success","data":{"groups":[]},"errorType":"","error":""}',
  alerts: async () => '{"status":"success","data":{"alerts":[]},"errorType":"","error":""}',
};

// API documentation of the rule and alert routes.

const READ_DOC = { group: "Rules", tenants: "one", access: "read" } as const;
const READ_WRITE_DOC = { ...READ_DOC, access: { reading: "read", changing: "admin" } } as const;

const GROUP_RESPONSES = {
  200: { text: "Groups as they are stored.", type: "application/yaml" },
  400: { text: "A rule group or file is invalid.", type: "text/plain" },
  404: { text: "No rule groups were found.", type: "text/plain" },
};

const MUTATION_RESPONSES = {
  ...GROUP_RESPONSES,
  202: { text: "The change is stored.", type: "application/json" },
  500: { text: "The rule directory is read-only.", type: "text/plain" },
};

const STATE_RESPONSES = {
  200: {
    text: "The Prometheus response format; `warnings` lists rulers that did not respond.",
    type: "application/json",
  },
};

const RECEIVER_RESPONSE = {
  text: "`health` is `ok`, `err`, or `unknown` before the first attempt.",
  type: "application/json",
  example:
    '{"status":"success","data":{"receivers":[{"kind":"slack","address":"https://chat.example","health":"err","lastFailure":"2023-11-14T22:13:20.000Z","lastError":"bad response status 404: no_service"}]}}',
};

const RULE_DOCS = {
  receivers: {
    ...READ_DOC,
    isExtension: true,
    summary: "The Alertmanagers and the webhook, with their last delivery and error.",
    responses: { 200: RECEIVER_RESPONSE },
  },
  test: {
    ...READ_DOC,
    access: "admin",
    isExtension: true,
    summary: "Sends a test alert to every receiver, and reports the outcome.",
    responses: {
      200: RECEIVER_RESPONSE,
      400: { text: "No receiver is configured.", type: "text/plain" },
    },
  },
  rules: {
    ...READ_DOC,
    summary: "Active rules, with their health and alerts.",
    parameters: [
      {
        name: "type",
        type: "string",
        text: "Only this kind of rule.",
        allowedValues: ["alert", "record"],
      },
      { name: "file[]", type: "list", text: "Only these namespaces." },
      { name: "rule_group[]", type: "list", text: "Only these groups." },
      { name: "rule_name[]", type: "list", text: "Only these rules." },
      { name: "exclude_alerts", type: "boolean", text: "Without the alerts." },
    ],
    supportsLabelPolicy: true,
    responses: STATE_RESPONSES,
  },
  alerts: {
    ...READ_DOC,
    summary: "Alerts that are pending or firing.",
    supportsLabelPolicy: true,
    responses: STATE_RESPONSES,
  },
  all: { ...READ_DOC, summary: "All rule groups, by namespace.", responses: GROUP_RESPONSES },
  namespace: {
    ...READ_WRITE_DOC,
    summary: "The groups of a namespace. POST adds or replaces one, DELETE removes all.",
    parameters: [
      {
        name: "strict",
        type: "boolean",
        text: "For POST: rejects unknown fields, and reports errors with line numbers. lokits only.",
      },
    ],
    body: { types: ["application/yaml"], text: "For POST: one rule group." },
    responses: MUTATION_RESPONSES,
  },
  group: {
    ...READ_WRITE_DOC,
    summary: "One rule group. DELETE removes it.",
    responses: MUTATION_RESPONSES,
  },
} satisfies Record<string, RouteDoc>;
