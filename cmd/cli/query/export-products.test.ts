/** Tests the times, levels and fields of what products export, in searches and summaries alike. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { searchTexts, summarizeText } from "../../testing/log-texts.ts";

const FAILED_MS = Date.UTC(2025, 5, 3, 21, 31);
const json = (...records: object[]) => records.map((record) => JSON.stringify(record)).join("\n");
const document = (...records: object[]) => JSON.stringify(records, undefined, 2);
const vercel = (ms: number, responseStatusCode: number) => ({
  TimeUTC: new Date(ms).toISOString().slice(0, 19).replace("T", " "),
  timestampInMs: ms,
  responseStatusCode,
  level: "",
  message: "",
});
const postgres = (ms: number, error_severity: string) => ({
  level: "info",
  ts: ms / 1000,
  logger: "postgres",
  msg: "record",
  record: { error_severity, message: "connections" },
});
const azure = (suffix: string) =>
  `"timestamp [UTC]",message,severityLevel\n"23/5/2025, 1:00:00.000${suffix}",no error,1\n"3/6/2025, 9:31:00.000${suffix}",refused,3`;

/** Each has two records. One is an error at `FAILED_MS`, which the search finds too. */
const EXPORTS: Readonly<Record<string, readonly [text: string, search?: string]>> = {
  "Lambda's timeout": [
    `timestamp,message\n${FAILED_MS - 1},"START\n"\n${FAILED_MS},"2025-06-03T21:31:00.000Z 57a2 Task timed out after 3.00 seconds\n\n"`,
  ],
  "Lambda's report": [
    `timestamp,message\n${FAILED_MS - 1},REPORT RequestId: a\n${FAILED_MS},REPORT RequestId: b\tStatus: timeout`,
  ],
  "Vercel's CSV": [
    "TimeUTC,requestPath,responseStatusCode,level,message\n2025-06-03 21:30:00,/a,200,,\n2025-06-03 21:31:00,/b,500,,",
    "status>=500 path=/b",
  ],
  "Vercel's CSV, saved again": [
    "TIME UTC,Response Status Code\n2025-06-03 21:30:00,200.0\n2025-06-03 21:31:00,500.0",
  ],
  "Vercel's JSON": [document(vercel(FAILED_MS, 502), vercel(FAILED_MS - 1000, 200)), "status=502"],
  CloudNativePG: [
    json(postgres(FAILED_MS - 1000, "LOG"), postgres(FAILED_MS, "FATAL")),
    "error_severity=FATAL",
  ],
  "Azure, p.m.": [azure(" p.m.")],
  "Azure, p. m.": [azure(" p.\u00a0m.")],
  "Azure, a narrow space": [azure("\u202fPM")],
  "Azure's requests": [
    "timestamp [UTC],success,resultCode\n2025/6/3 9:00:00,True,200\n2025/6/3 21:31:00,False,503",
    "status=503",
  ],
  CloudTrail: [
    "Event time,Event name,Error code\n2025-06-03T21:31:00Z,Put,AccessDenied\n2025-06-03T21:30:00Z,List,",
  ],
  "Logs Insights' JSON": [
    document(
      { "@timestamp": "2025-06-03 21:31:00.000", "@message": { level: 50, action: "BLOCK" } },
      { "@timestamp": "2025-06-03 21:30:00.000", "@message": "text" },
    ),
    "action=BLOCK",
  ],
  "Kibana, in local time": [
    '"@timestamp",message\n"Jun 3, 2025 @ 17:31:00.000",ERROR a\n"Jun 3, 2025 @ 17:30:00.000",b',
  ],
  Supabase: [
    "timestamp,level,event_message\n2025-06-03T21:31:00.000000,error,a\n2025-06-03T21:30:00.000000,success,no error",
  ],
  "Google Cloud's CSV": [
    'httpRequest.status,"labels.""a/b""",insertId,timestamp\n500,c,1,2025-06-03T21:31:00Z\n200,c,2,2025-06-03T21:30:00Z',
    "status=500",
  ],
  "PowerShell's CSV, in German": [
    "TimeCreated,Level,LevelDisplayName,Message\n03-06-2025 17:31:00,2,Fehler,a\n03-06-2025 17:30:00,4,Informationen,Error 0",
  ],
  "PowerShell's JSON": [
    document(
      ...[2, 4].map((Level) => ({
        TimeCreated: `/Date(${FAILED_MS})/`,
        Level,
        ProviderName: "a",
        Message: "b",
      })),
    ),
  ],
  "a single column": [
    '@message\n"{""time"":""2025-06-03T21:31:00Z"",""status"":500}\n"\n"{""time"":""2025-06-03T21:32:00Z""}\n"',
    "status=500",
  ],
  "an access log without requests": [
    '::1 - - [03/Jun/2025:21:30:00 +0000] "-" 408 0\n::1 - - [03/Jun/2025:21:31:00 +0000] "\\x16\\x03" 501 0',
    "-status=408",
  ],
};

for (const [name, [text, search]] of Object.entries(EXPORTS)) {
  test(`${name}: a search and a summary find the one error at its time`, async () => {
    for (const words of ["level=error", ...(search === undefined ? [] : [search])]) {
      const { entries } = await searchTexts([text], words);
      assert.deepEqual(
        entries.map(({ ms }) => ms),
        [FAILED_MS],
        words,
      );
    }
    const { lines, errors, cause } = await summarizeText(text);
    assert.deepEqual([lines, errors, cause?.excerpt.timeMs], [2, 1, FAILED_MS]);
  });
}

test("a Network Load Balancer's log is in UTC, and has fields", async () => {
  const line = "tls 2.0 2025-06-03T21:31:00 net/a/1 b 10.0.0.1:1 10.0.0.2:443 5 2 98 246 -";
  const { entries } = await searchTexts([line], "sent_bytes=246");
  assert.equal(entries[0]?.ms, FAILED_MS);
});

test("a date far down an export settles the order of day and month", async () => {
  const rows = `03/06/2025 5:31:00 PM,a\n${"02/06/2025 1:00:00 PM,b\n".repeat(600)}31/05/2025 1:00:00 PM,c`;
  assert.equal((await summarizeText(`time,message\n${rows}`)).lastMs, FAILED_MS);
});

test("timestamps are found after a long preamble", async () => {
  const text = `${"+ set -o errexit\n".repeat(6000)}${"2025-06-03T21:31:00Z ready\n".repeat(200)}`;
  assert.equal((await searchTexts([text], "ready")).entries[0]?.ms, FAILED_MS);
  assert.equal((await summarizeText(text)).firstMs, FAILED_MS);
});

test("a summary counts as an error exactly what level=error finds", async () => {
  for (const [line, count] of [
    ['"GET / HTTP/1.1" 502 0', 1],
    ["Traceback (most recent call last):", 1],
    ["--- FAIL: TestTax (0.1s)", 1],
    ["  got an error here", 1],
    ["ERROR\u00a0no route", 1],
    ['{"level":"50"}', 1],
    ["Event time,Event name,Error code", 0],
    ["✓ reports an error for no input", 0],
    ["Failed password for root", 0],
    ['{"level":"info","msg":"Error: x"}', 0],
  ] as const) {
    const { entries } = await searchTexts([line], "level=error");
    assert.deepEqual([entries.length, (await summarizeText(line)).errors], [count, count], line);
  }
  const { suspects, cause } = await summarizeText("Failed to start nginx");
  assert.deepEqual([suspects, cause?.excerpt.line.number], [1, 1]);
});

test("a CSV file with unescaped quotes gets a warning, whatever the search finds", async () => {
  const listNotes = async (cell: string, delimiter = ",") => {
    const rows = [
      ["time", "message"],
      ["1715679007", "a"],
      ["1715679008", cell],
      ["1715679009", "b"],
    ];
    return (await searchTexts([rows.map((row) => row.join(delimiter)).join("\n")], "id=7")).notes;
  };
  for (const cell of [
    '"said "no", id=7"',
    '"{"id":7}"',
    '{"a":1,"id":7}',
    '"5", id=7"',
    '"a "b"\nc"',
    '"open',
    '"5""',
  ])
    assert.match((await listNotes(cell)).join(), /row 3 has a quote that is not escaped/, cell);
  for (const cell of ['5" disk', '"a ""b"", c\nd"', '""', "a, b"])
    assert.deepEqual(await listNotes(cell), [], cell);
  assert.deepEqual(await listNotes('"GET /" 200', "\t"), []);
});

test("a Network Load Balancer's log has all its documented columns", async () => {
  const line = `tls 2.0 2025-06-03T21:31:00 net/a/1 ${"- ".repeat(12)}x25519 - h2 h2 "h2","http/1.1" 2025-06-03T21:30:00`;
  const search = "tls_keyexchange=x25519 tls_connection_creation_time=*30:00";
  assert.equal((await searchTexts([line], search)).entries[0]?.ms, FAILED_MS);
});
