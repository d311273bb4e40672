/** The page in a real browser, against a real daemon. The cases lie in cases/, and share both. */
import "./cases/screens.ts";
import "./cases/reading.ts";
import "./cases/triage.ts";
import "./cases/asking.ts";
import "./cases/list.ts";
import "./cases/live.ts";
import "./cases/operating.ts";
import "./cases/odd-text.ts";
import "./cases/behind-proxy.ts";
