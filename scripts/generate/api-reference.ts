/** Writes docs/reference/api.md. A test fails when it is out of date. */
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { renderApiReference } from "../../core/server/http/api-reference.ts";
import { createAllRoutes } from "../../fixtures/http/routes.ts";

const file = join(resolve(import.meta.dirname, "../.."), "docs/reference/api.md");
writeFileSync(file, renderApiReference(createAllRoutes()));
console.log(`wrote ${file}`);
