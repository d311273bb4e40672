/** API documentation of the rule and alert routes. */
import type { RouteDoc } from "./route.ts";

const READING = { group: "Rules", tenants: "one", access: "read" } as const;
const CHANGING = { ...READING, access: { reading: "read", changing: "admin" } } as const;

const GROUPS = {
  200: { text: "Groups as they are stored.", type: "application/yaml" },
  400: { text: "What is wrong with a group or a file.", type: "text/plain" },
  404: { text: "There are none.", type: "text/plain" },
};

const CHANGED = {
  ...GROUPS,
  202: { text: "The change is stored.", type: "application/json" },
  500: { text: "The rule directory is read-only.", type: "text/plain" },
};

const STATE = {
  200: {
    text: "As Prometheus answers; `warnings` names rulers that did not.",
    type: "application/json",
  },
};

export const RULE_DOCS = {
  rules: {
    ...READING,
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
    responses: STATE,
  },
  alerts: { ...READING, summary: "Alerts that are pending or firing.", responses: STATE },
  all: { ...READING, summary: "All rule groups, by namespace.", responses: GROUPS },
  namespace: {
    ...CHANGING,
    summary: "The groups of a namespace. POST adds or replaces one, DELETE removes all.",
    body: { types: ["application/yaml"], text: "Of a POST: one rule group." },
    responses: CHANGED,
  },
  group: { ...CHANGING, summary: "One rule group. DELETE removes it.", responses: CHANGED },
} satisfies Record<string, RouteDoc>;
