/** Chooses the webhook's format. A server needs this at its start, without loading the ruler. */

export const DEFAULT_WEBHOOK_FORMAT = "alertmanager";

/** These services reject the default body, so recognizing them changes no working setup. */
const KNOWN_SERVICES = [
  { format: "slack", url: /^https:\/\/hooks\.slack(-gov)?\.com\/services\//i },
  {
    format: "discord",
    url: /^https:\/\/(\w+\.)?discord(app)?\.com\/api\/(v\d+\/)?webhooks\/\d+\/[^/]+$/i,
  },
];

/** `read` returns a key of the `ruler` block, or "". The result is not validated. */
export function chooseWebhookFormat(read: (key: string) => string): string {
  if (read("webhook_format") !== "") return read("webhook_format");
  if (read("webhook_template") !== "") return "template";
  const service = KNOWN_SERVICES.find(({ url }) => url.test(read("webhook_url")));
  return service?.format ?? DEFAULT_WEBHOOK_FORMAT;
}
