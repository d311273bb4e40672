/** Keeps the settings in the manual's shipper examples without which the shippers drop lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { codeBlocks } from "./pages.ts";

/** Keyed by a text that identifies the example. */
const REQUIRED_SETTINGS = {
  scrape_configs: [/max_retries: 0/, /positions:/],
  "loki.write": [/max_backoff_retries += 0/],
  "[OUTPUT]": [
    /retry_limit +no_limits/,
    /\bdb +\//,
    /storage.path/,
    /storage.type +filesystem/,
    /skip_long_lines +on/,
    /buffer_max_size/,
  ],
  "[sinks.": [/acknowledgements.enabled = true/, /max_line_bytes/],
  "exporters:": [
    /otlp_http:/,
    /max_elapsed_time: 0/,
    /storage: file_storage/,
    /block_on_overflow: true/,
  ],
};

for (const [marker, settings] of Object.entries(REQUIRED_SETTINGS)) {
  test(`the shipper example with ${marker} overrides the defaults that drop lines`, () => {
    const { text } = codeBlocks("docs/send/sending-logs.md").find(({ text }) =>
      text.includes(marker),
    )!;
    for (const setting of settings) assert.match(text, setting);
  });
}
