import { QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen } from "@testing-library/preact";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { client } from "../src/api/keystone";
import { queries } from "../src/api/queries";
import { App } from "../src/app";
import { admin as germanAdmin } from "../src/text/de/admin";
import { common as germanCommon } from "../src/text/de/common";
import { directory as germanDirectory } from "../src/text/de/directory";
import { studio as germanStudio } from "../src/text/de/studio";
import { admin } from "../src/text/en/admin";
import { common } from "../src/text/en/common";
import { studio } from "../src/text/en/studio";
import { preferred, speak } from "../src/text/language";
import answers from "./answers.json";

const texts = (part: unknown): string[] =>
  typeof part === "string" ? [part] : typeof part === "object" && part ? Object.values(part).flatMap(texts) : [];
const inGerman = new Set(texts([germanCommon, germanDirectory, germanStudio, germanAdmin]));
const onlyEnglish = new Set(texts([common, studio, admin]).filter((text) => !inGerman.has(text)));

/** Everything on the page that is read, aloud or not. */
function shown(): string[] {
  const nodes = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const found: string[] = [];
  while (nodes.nextNode()) found.push(nodes.currentNode.textContent ?? "");
  for (const element of document.querySelectorAll("*"))
    for (const name of ["title", "aria-label", "placeholder", "alt"]) found.push(element.getAttribute(name) ?? "");
  return found.map((text) => text.trim());
}

beforeEach(async () => {
  localStorage.clear();
  queries.clear();
  vi.stubGlobal("fetch", async ({ method, url }: Request) => {
    const known: Record<string, unknown> = answers;
    const answer = known[`${method} ${new URL(url).pathname.replace("/api", "")}`];
    if (answer === undefined) throw new TypeError(`nothing at ${method} ${url}`);
    return Response.json(answer);
  });
  await speak("de");
});
afterEach(async () => {
  cleanup();
  await client.logout().catch(() => undefined);
  await speak("en");
});

const at = (path: string) => {
  history.replaceState(null, "", path);
  render(
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>,
  );
};

test.each([
  ["/signin", "Schön, dass du wieder da bist."],
  ["/register", "mindestens 10 Zeichen"],
  ["/reset", "Passwort festlegen"],
  ["/nowhere", "Seite nicht gefunden"],
])("%s is in German", async (path, text) => {
  await client.start();
  at(path);
  await screen.findByText(text);
  expect(shown().filter((each) => onlyEnglish.has(each))).toEqual([]);
});

test.each([
  ["/", "1.234 Zuschauer"],
  ["/watch/cam1", "Wird geladen …"],
  ["/account", "Überall sonst abmelden"],
  ["/@ada", "Letzte Streams"],
  ["/account", "Deine Seite"],
  ["/streams", "Neuer Stream"],
  ["/streams/cam1", "Eingehende Bitrate"],
  ["/streams/cam1", /^Schalte B-Frames aus/],
  ["/account", "von 10,0 GB"],
  ["/streams/cam2", "Freigabelink erstellen"],
  ["/streams/cam1/live", "Stattdessen von diesem Browser live gehen"],
  ["/streams/cam1/encoder", /^Jedes OBS/],
  ["/streams/cam1/attendance", /^Eine Zeile pro Person/],
  ["/streams/cam1/viewers", "0,5 %"],
  ["/streams/cam1/recordings", "Aufzeichnung beenden"],
  ["/streams/cam1/history", "Vom Streamer beendet"],
  ["/streams/cam1/settings", "Diesen Stream löschen"],
  ["/admin", "Verteilung der Streams"],
  ["/admin", "1.234"],
  ["/admin", "12 Mbit/s"],
  ["/admin/fleet", /2 Zuschauer · 4,8 Mbit\/s/],
  ["/admin/streams", "Besitzer"],
  ["/admin/fleet", "Bereit"],
  ["/admin/events", "Noch keine Ereignisse"],
  ["/admin/audit", "IP-Adresse"],
  ["/admin/users", "Benutzer einladen"],
  ["/admin/webhooks", "2 Ereignisse warten"],
  ["/admin/enrol", "Max. Streams"],
  ["/admin/nodes/node-1", "Wird geleert"],
  ["/admin/streams/cam1", "125 % des Mittelwerts"],
])("%s is in German for whoever is signed in", async (path, text) => {
  await client.login("ada@example.com", "x");
  at(path);
  await screen.findAllByText(text);
  expect(shown().filter((each) => onlyEnglish.has(each))).toEqual([]);
});

test("another language is there at once, and remembered", async () => {
  at("/signin");
  const email = (await screen.findByLabelText("E-Mail")) as HTMLInputElement;
  fireEvent.input(email, { target: { value: "ada@example.com" } });
  fireEvent.click(screen.getByTitle("English"));
  expect(await screen.findByLabelText("Email")).toBe(email);
  expect(email.value).toBe("ada@example.com");
  expect(document.documentElement.lang).toBe("en");
  vi.spyOn(navigator, "languages", "get").mockReturnValue(["de-AT", "en"]);
  expect(preferred()).toBe("en");
  localStorage.clear();
  expect(preferred()).toBe("de");
});
