/** The page's start. */
import { render } from "preact";
import { start } from "./state/start.ts";
import { onAddress } from "./state/view.ts";
import { App } from "./view/app.tsx";
import { listenToKeys } from "./view/keys.ts";
import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/controls.css";
import "./styles/frame.css";
import "./styles/ask.css";
import "./styles/charts.css";
import "./styles/results.css";
import "./styles/lines.css";
import "./styles/detail.css";
import "./styles/screens.css";
import "./styles/overview.css";
import "./styles/narrow.css";

void start();
render(<App />, document.body);
listenToKeys();
onAddress(start);
