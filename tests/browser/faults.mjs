/** Collects what fails any scenario: an uncaught exception in a page, or a 5xx that it does not expect. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";

/** Node's `fetch` announces each response here. */
const FETCH_RESPONSES = "undici:request:headers";

export class Faults {
  /** @type {RegExp[]} */
  #expected = [];
  /** @type {(string | Promise<string | undefined>)[]} */
  #found = [];

  /** From now on, allows the responses that match. They read like `503 POST /rtc/v1/whep/ID edge-leaving`, with the code only in a page. */
  expect5xx = (/** @type {RegExp} */ pattern) => {
    this.#expected = [...this.#expected, pattern];
  };

  /** @param {import("playwright-core").Browser} browser */
  watchBrowser(browser) {
    browser.on("context", (context) => this.watchPages(context));
  }

  /** @param {import("playwright-core").BrowserContext} context */
  watchPages(context) {
    context.on("weberror", (thrown) => {
      const error = thrown.error();
      this.#found.push(`uncaught in ${thrown.page()?.url()}: ${error.stack || error}`);
    });
    context.on("response", (response) => {
      if (response.status() < 500) return;
      // A proxy's response is no JSON, and that of a closed page is gone.
      const problem = response.json().catch(() => undefined);
      this.#found.push(this.#judge(response.status(), response.request().method(), response.url(), problem));
    });
  }

  /** Watches this process's own requests, so that a 5xx does not pass for a refusal. Returns a function that stops watching. */
  watchFetch() {
    const onResponse = ({ request, response }) => {
      if (response.statusCode < 500) return;
      this.#found.push(this.#judge(response.statusCode, request.method, request.origin + request.path));
    };
    subscribe(FETCH_RESPONSES, onResponse);
    return () => unsubscribe(FETCH_RESPONSES, onResponse);
  }

  async #judge(status, method, url, pendingProblem) {
    const expected = this.#expected;
    const problem = await pendingProblem;
    const line = [status, method, new URL(url).pathname, problem?.code].filter(Boolean).join(" ");
    if (expected.some((pattern) => pattern.test(line))) return undefined;
    return problem?.detail ? `${line}: ${problem.detail}` : line;
  }

  /** Waits for the bodies of the responses, which end at the latest with their browser. */
  async list() {
    const found = await Promise.all(this.#found);
    return [...new Set(found.filter(Boolean))];
  }
}
