/** The frame around all screens. */

import { effect } from "@preact/signals";
import { printAddress, SCREENS } from "../state/address.ts";
import { largeText, theme } from "../state/choices.ts";
import { needsSignIn } from "../state/credentials.ts";
import { dialog, openDialog } from "../state/dialog.ts";
import { problem } from "../state/search.ts";
import { session } from "../state/session.ts";
import { screen, view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { Button, Notice, Problem } from "./controls.tsx";
import { Icon } from "./icon.tsx";
import { Later } from "./later.tsx";
import { OverviewScreen } from "./overview-screen.tsx";
import { SearchScreen } from "./search-screen.tsx";

const NAMES = {
  overview: "Overview",
  search: "Search",
  alerts: "Alerts",
  storage: "Storage",
  deletes: "Deletes",
  server: "Server",
};

effect(() => {
  document.documentElement.className = `${theme.value}${largeText.value ? " large" : ""}`;
  const query = screen.value === "search" && shownShort(view.value.query, 60);
  document.title = `${query || NAMES[screen.value]} · lokits`;
});

export function App() {
  const isIn = needsSignIn.value === "";
  const who = [session.value?.name, view.value.tenant].filter(Boolean).join(" · ");
  return (
    <>
      <header class="top">
        <h1>lokits</h1>
        {isIn && (
          <nav aria-label="Screens">
            {SCREENS.map((each) => (
              <a
                key={each}
                href={printAddress({ ...view.value, screen: each, line: "", by: "" })}
                aria-current={each === screen.value ? "page" : undefined}
              >
                {NAMES[each]}
              </a>
            ))}
          </nav>
        )}
        <div class="row">
          {isIn && who && (
            <Button kind="bare" act={() => openDialog("TenantDialog")}>
              {shownShort(who, 24)} <Icon name="chevronDown" />
            </Button>
          )}
          <Button icon="contrast" name="Light or dark" act={switchTheme} />
          {isIn && (
            <Button icon="circleQuestionMark" name="Keys" act={() => openDialog("KeysDialog")} />
          )}
        </div>
      </header>
      {isIn ? <Screen /> : <Later part="SignIn" />}
      {isIn && dialog.value && <Later part={dialog.value} />}
      {!dialog.value && <Notice />}
    </>
  );
}

function Screen() {
  if (screen.value === "search") return <SearchScreen />;
  return (
    <main class="screen">
      <Problem text={problem.value} />
      {session.value &&
        (screen.value === "overview" ? (
          <OverviewScreen key={view.value.tenant} />
        ) : (
          <Later key={view.value.tenant} part={screen.value} />
        ))}
    </main>
  );
}

/** To the one that the system does not have, and back to following it. */
function switchTheme(): void {
  const other = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  theme.value = theme.value === other ? "" : other;
}
