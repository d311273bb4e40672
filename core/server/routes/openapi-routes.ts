/** `/openapi.json`: this process's own API, described from the routes that it has. */
import { openApi } from "../http/openapi.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, route } from "../http/route.ts";
import { jsonAnswer, PAGE } from "../http/route-docs.ts";
import type { HttpSettings, Services } from "../http/services.ts";

/** Describes itself, too. */
export function openApiRoute(
  others: readonly Route[],
  { admin }: Pick<Services, "admin">,
  { pathPrefix }: HttpSettings,
): Route {
  let text: string | undefined;
  const own: Route = route(
    ["GET"],
    "/openapi.json",
    () => {
      text ??= JSON.stringify(
        openApi([...others, own], { version: admin.build.version, prefix: pathPrefix }),
      );
      return jsonResponse(text, JSON_TYPE.metric);
    },
    {
      ...PAGE,
      ours: true,
      summary: "This API as an OpenAPI 3.1 document.",
      answers: { 200: jsonAnswer("The document.") },
    },
  );
  return own;
}
