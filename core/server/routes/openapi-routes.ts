/** The `/openapi.json` route describes the routes of this process. */
import { buildOpenApi } from "../http/openapi.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, route } from "../http/route.ts";
import { jsonResponseDoc, STATUS_GROUP } from "../http/route-docs.ts";
import type { HttpSettings, Services } from "../http/services.ts";

/** The document includes this route. */
export function openApiRoute(
  others: readonly Route[],
  { admin }: Pick<Services, "admin">,
  { pathPrefix }: HttpSettings,
): Route {
  let text: string | undefined;
  const thisRoute: Route = route(
    ["GET"],
    "/openapi.json",
    () => {
      text ??= JSON.stringify(
        buildOpenApi([...others, thisRoute], { version: admin.build.version, prefix: pathPrefix }),
      );
      return jsonResponse(text, JSON_TYPE.metric);
    },
    {
      ...STATUS_GROUP,
      isExtension: true,
      summary: "This API as an OpenAPI 3.1 document.",
      responses: { 200: jsonResponseDoc("The document.") },
    },
  );
  return thisRoute;
}
