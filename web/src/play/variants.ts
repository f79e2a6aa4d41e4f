/** Quality selection among the variants of an HLS session. */
import type Hls from "hls.js/light";
import type { Rendition, RenditionInfo } from "../api/schema";

/**
 * How long an offered rendition may be missing before a new session starts. This is longer than the stream's status
 * takes to drop the renditions of a failed transcoder. Doubles with each reload.
 */
const RELOAD_DELAY_MS = 15_000;

export interface Selection {
  /** The viewer's choice; `undefined` for automatic. */
  pinned: string | undefined;
  /** What the stream's status lists. It includes simulcast layers, which HLS lacks. */
  offered: readonly RenditionInfo[];
}

type Session = Pick<Hls, "levels" | "manualLevel" | "loadLevel">;

/** The variants that have not failed, largest first. hls.js sorts them the other way, and the source is the largest. */
function working({ levels }: Session, offered: Selection["offered"]): (RenditionInfo & { level: number })[] {
  const variants = levels.map(({ width, height }, level) => {
    // An encoder's own rendition can have any size.
    const listed = offered.findLast((each) => each.width === width && each.height === height)?.name;
    const name = (level === levels.length - 1 ? "source" : (listed ?? `${Math.min(width, height)}p`)) as Rendition;
    return { name, width, height, level };
  });
  return variants.filter(({ level }) => levels[level]?.loadError === 0).reverse();
}

/**
 * hls.js reads the multivariant playlist once, and never returns to a variant that has failed. A rendition that
 * starts or returns later therefore needs a new session.
 */
export class Variants {
  #delay = RELOAD_DELAY_MS;
  #offeredAtStart: string[] = [];
  /** Renditions that were offered when the session started, but that its playlist lacks. */
  #absent: string[] | undefined;
  #missingSince: number | undefined;

  constructor(readonly selection: () => Selection) {}

  /** Call this before each session loads its playlist. */
  start(): void {
    this.#offeredAtStart = this.selection().offered.map(({ name }) => name);
    this.#absent = this.#missingSince = undefined;
  }

  /** Applies the viewer's choice. Returns the choices, and whether a new session would have more. */
  update(hls: Session, now: number): { renditions: RenditionInfo[]; reload: boolean } {
    const { pinned, offered } = this.selection();
    const renditions = working(hls, offered);
    const find = (wanted: string | undefined) => renditions.find(({ name }) => name === wanted);
    const level = find(pinned)?.level ?? -1;
    // Unlike `nextLevel`, this keeps the buffer, which is too short to refill without a stall.
    if (level !== hls.manualLevel) hls.loadLevel = level;

    this.#absent ??= this.#offeredAtStart.filter((name) => !find(name));
    const missing = offered.some(({ name }) => !find(name) && !this.#absent?.includes(name));
    this.#missingSince = missing ? (this.#missingSince ?? now) : undefined;
    const reload = now - (this.#missingSince ?? now) >= this.#delay;
    if (reload) this.#delay *= 2;
    return { renditions, reload };
  }
}
