import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { API_BASE, LIVE_BASE } from "../config";
import { initial } from "./words";

/** How often the edge generates a thumbnail. */
const FRESH_MS = 10_000;

/** With `once`, the attempts after which a stream is taken to have no thumbnail. */
const ATTEMPTS_MAX = 3;

/** A live stream's thumbnail, or a placeholder. It is refreshed while the page is visible, unless it is wanted only `once`. */
export function Picture({
  token,
  once,
  ...cover
}: Covered & { token?: string | undefined; once?: boolean }): JSX.Element {
  const { id } = cover;
  const [shown, setShown] = useState<string>();
  useEffect(() => {
    let over = false;
    let attempts = 0;
    const look = () => {
      if (document.hidden || (once && attempts++ >= ATTEMPTS_MAX)) return;
      const query = new URLSearchParams({ at: String(Math.floor(Date.now() / FRESH_MS)), ...(token ? { token } : {}) });
      const image = new Image();
      image.onload = () => {
        attempts = ATTEMPTS_MAX;
        if (!over) setShown(image.src);
      };
      image.onerror = () => over || setShown(undefined);
      image.src = `${LIVE_BASE}/${id}.jpg?${query}`;
    };
    look();
    const timer = setInterval(look, FRESH_MS);
    document.addEventListener("visibilitychange", look);
    return () => {
      over = true;
      clearInterval(timer);
      document.removeEventListener("visibilitychange", look);
    };
  }, [id, token]);
  if (shown !== undefined) return <img class="picture" src={shown} alt="" />;
  return <Cover {...cover} />;
}

interface Covered {
  id: string;
  title: string;
  /** The id of the uploaded image. */
  picture?: string | null | undefined;
}

export const pictureAt = (picture: string): string => `${API_BASE}/v1/pictures/${picture}`;

/** The uploaded image, or else the title's first letter. */
export function Cover({ id, title, picture }: Covered): JSX.Element {
  if (picture) return <img class="picture" src={pictureAt(picture)} alt="" />;
  return (
    <span class={`picture none hue-${hue(id)}`} aria-hidden="true">
      {initial(title)}
    </span>
  );
}

/** One of six colours, always the same for one id. */
function hue(id: string): number {
  return [...id].reduce((sum, letter) => (sum * 31 + (letter.codePointAt(0) ?? 0)) % 9973, 7) % 6;
}
