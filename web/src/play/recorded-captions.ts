/** Shows a recording's captions. They are requested separately, because an upload replaces those in the segments. Times are in seconds. */
import { Problem } from "../../rtc/src/problem";
import { removeCaptions, showCaption } from "./caption-tracks";
import { getText, type Range } from "./recorded";

/** Dispatch this on the video element after an upload. */
export const CAPTIONS_CHANGE = "captionschange";

const REQUEST_INTERVAL_MS = 2_000;
/** While captions are off, requests only find new languages. */
const IDLE_REQUEST_INTERVAL_MS = 30_000;
const PREFETCH_S = 2;

export interface Caption {
  start_ms: number;
  end_ms: number;
  unix_ms: number | null;
  text: string;
}

/** The body of `captions.json`. */
export interface CaptionList {
  languages: { language: string; uploaded: boolean }[];
  language: string | null;
  captions: Caption[];
}

const EMPTY: CaptionList = { languages: [], language: null, captions: [] };

export async function getCaptions(url: string): Promise<CaptionList> {
  try {
    return JSON.parse(await getText(url));
  } catch (problem) {
    // Nothing is saved yet.
    if (problem instanceof Problem && problem.status === 404) return EMPTY;
    throw problem;
  }
}

export interface CaptionSource {
  /** Times are Unix times instead of positions. */
  byClock: boolean;
  playhead(): number;
  /** The range around the playhead whose captions are complete. */
  available(): Range;
  url(range: Range, query: Record<string, string>): Promise<string>;
}

export class RecordedCaptions {
  readonly #stopped = new AbortController();
  #list = EMPTY;
  #loaded: Range | undefined;
  #isLoading = false;
  #request: { at: number; language: string | undefined } | undefined;

  constructor(
    private readonly video: HTMLVideoElement,
    private readonly source: CaptionSource,
  ) {
    const { signal } = this.#stopped;
    const reload = (): void => {
      this.#loaded = this.#request = undefined;
      this.update();
    };
    video.addEventListener(CAPTIONS_CHANGE, reload, { signal });
    video.textTracks.addEventListener("change", () => this.update(), { signal });
  }

  stop(): void {
    this.#stopped.abort();
    this.#replace(EMPTY);
  }

  /** Call this when the playhead has moved. */
  update(): void {
    if (this.#stopped.signal.aborted || this.video.readyState === 0) return;
    const now = this.source.playhead();
    const isCurrent = ({ start_ms, end_ms, unix_ms }: Caption): boolean => {
      const elapsedMs = Math.round(1000 * now) - ((this.source.byClock && unix_ms) || start_ms);
      return elapsedMs >= 0 && elapsedMs < end_ms - start_ms;
    };
    for (const { language } of this.#list.languages) {
      const current = language === this.#list.language ? this.#list.captions.filter(isCurrent) : [];
      showCaption(this.video, language, current.map(({ text }) => text).join("\n"));
    }
    const language = Array.from(this.video.textTracks).find(({ mode }) => mode === "showing")?.language || undefined;
    if (this.#needsRequest(now, language)) void this.#load(language);
  }

  #needsRequest(now: number, language: string | undefined): boolean {
    const loaded = this.#loaded;
    const request = this.#request;
    const needed = Math.min(now + PREFETCH_S, this.source.available().to);
    const coversPlayhead = loaded && loaded.from <= now && needed <= loaded.to;
    if (this.#isLoading || (coversPlayhead && (!language || language === this.#list.language))) return false;
    if (!request || language !== request.language) return true;
    return performance.now() - request.at >= (language ? REQUEST_INTERVAL_MS : IDLE_REQUEST_INTERVAL_MS);
  }

  async #load(language: string | undefined): Promise<void> {
    this.#isLoading = true;
    this.#request = { at: performance.now(), language };
    const range = this.source.available();
    // The video plays on after a failure, and a later update tries again.
    const list = await this.source
      .url(range, language ? { language } : {})
      .then(getCaptions)
      .catch(() => undefined);
    this.#isLoading = false;
    if (!list || this.#stopped.signal.aborted) return;
    this.#loaded = range;
    this.#replace(list);
    this.update();
  }

  #replace(list: CaptionList): void {
    for (const { language } of this.#list.languages) removeCaptions(this.video, language);
    this.#list = list;
  }
}
