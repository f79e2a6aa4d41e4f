/** The web app's entry point. The iframe player has its own, `embed.tsx`. */
import { QueryClientProvider } from "@tanstack/preact-query";
import { render } from "preact";
import { client } from "./api/keystone";
import { queries } from "./api/queries";
import { App, loadWatch } from "./app";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/parts.css";
import "./styles/player.css";
import "./styles/pages.css";
import { preferred, speak } from "./text/language";
import { loadSite } from "./ui/site";
import { apply, theme } from "./ui/theme";

apply(theme());
// On failure the page keeps its current name and color.
void loadSite().catch(() => undefined);
void client.start(new URLSearchParams(location.search).get("from") === "company");
// The watch page loads in parallel with the texts, which saves a round trip. A failure is reported when it renders.
if (location.pathname.startsWith("/watch/")) loadWatch().catch(() => undefined);
void speak(preferred()).then(() =>
  render(
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>,
    document.getElementById("app") as HTMLElement,
  ),
);
