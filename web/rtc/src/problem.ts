/** A refusal by a service (`application/problem+json`, RFC 9457), by the network or by the browser. */
export class Problem extends Error {
  constructor(
    /** HTTP status; 0 when no answer came. */
    readonly status: number,
    /** Stable code, e.g. `stream-busy`; `network` when no answer came. */
    readonly code: string,
    /** In English, for developers. Show your users a text of your own for the code. */
    message: string,
    /** Seconds to wait before asking again, if the service said so. */
    readonly retryAfter?: number,
    /** What is at fault, if the service said so. */
    readonly field?: unknown,
  ) {
    super(message);
    this.name = "Problem";
  }
}

/** Reads a refused answer. A proxy's own error page has no problem body: then the status has to do. */
export async function problemOf(answer: Response): Promise<Problem> {
  const text = await answer.text().catch(() => "");
  const status = `status ${answer.status}`;
  const retryAfter = seconds(answer.headers.get("retry-after"));
  try {
    const body: unknown = JSON.parse(text);
    if (isRecord(body)) {
      const code = typeof body.code === "string" ? body.code : `http-${answer.status}`;
      const detail = [body.detail, body.title].find((part) => typeof part === "string" && part !== "");
      return new Problem(answer.status, code, String(detail ?? status), retryAfter, body.field);
    }
  } catch {
    // Not JSON.
  }
  return new Problem(answer.status, `http-${answer.status}`, status, retryAfter);
}

/** What a failed `fetch` means to its caller. */
export function networkProblem(): Problem {
  return new Problem(0, "network", "the server did not answer");
}

/** `Retry-After`: seconds or a date. */
export function seconds(value: string | null, now: number = Date.now()): number | undefined {
  if (value === null || value.trim() === "") return undefined;
  const count = Number(value);
  if (Number.isFinite(count)) return Math.max(0, count);
  const date = Date.parse(value);
  return Number.isNaN(date) ? undefined : Math.max(0, Math.ceil((date - now) / 1000));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
