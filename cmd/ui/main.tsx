/** The entry point of the web UI. */

import { render } from "preact";
import { listenToOtherTabs } from "./state/credentials.ts";
import { loadView } from "./state/load-view.ts";
import { restoreViewAfterLogin } from "./state/login-return.ts";
import { onUrlChange } from "./state/view.ts";
import { App } from "./view/app.tsx";
import { installShortcuts } from "./view/shortcuts.ts";
import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/controls.css";
import "./styles/layout.css";
import "./styles/query-bar.css";
import "./styles/charts.css";
import "./styles/results.css";
import "./styles/lines.css";
import "./styles/detail.css";
import "./styles/screens.css";
import "./styles/overview.css";
import "./styles/narrow.css";

restoreViewAfterLogin();
void loadView();
render(<App />, document.body);
installShortcuts();
onUrlChange(loadView);
listenToOtherTabs(loadView);
