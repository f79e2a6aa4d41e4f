/** Turns captions on and off, and chooses their language. */
import type { JSX } from "preact";
import { useEffect, useReducer, useState } from "preact/hooks";
import { bar } from "../text/bar";
import { recall, remember } from "../ui/storage";
import { CC1 } from "./caption-tracks";
import { languageName } from "./language-name";
import type { Playing } from "./use-player";

const LANGUAGE_KEY = "keystone.caption-language";
/** The value of "Off", which is no language tag. The empty string stands for CEA-608. */
const OFF = "-";

export interface Captions {
  on: boolean;
  toggle: () => void;
  languages: string[];
  language: string | undefined;
  choose: (language: string) => void;
}

/** The viewer's last choice, or else the best match for the browser's languages, or else the first. */
export function preferredLanguage(languages: string[], chosen = recall(LANGUAGE_KEY) || OFF): string | undefined {
  const primary = (tag: string) => tag.split("-")[0];
  const matches = [chosen, ...navigator.languages].flatMap((wanted) => [
    ...languages.filter((tag) => tag === wanted),
    ...languages.filter((tag) => tag && primary(tag) === primary(wanted)),
  ]);
  return matches[0] ?? languages[0];
}

/** `undefined` without captions. `leaveWebrtc` is called if they are turned on and need HLS. */
export function useCaptions(
  video: HTMLVideoElement | null,
  playing: Playing,
  leaveWebrtc: () => void,
): Captions | undefined {
  const { reported, needHls, wanted, setWanted } = playing.captions;
  const [chosen, setChosen] = useState<string>();
  // Other changes of the tracks are picked up with the next statistics.
  const [, redraw] = useReducer<number, unknown>((count) => count + 1, 0);
  useEffect(() => {
    video?.textTracks.addEventListener("addtrack", redraw);
    return () => video?.textTracks.removeEventListener("addtrack", redraw);
  }, [video]);
  // Native HLS adds the playlist's subtitles. Safari also lists a caption track whether or not the video has any.
  const tracks = Array.from(video?.textTracks ?? []).filter(
    ({ kind, cues }) => kind === "subtitles" || (kind === "captions" && cues?.length),
  );
  const languages = [...new Set(tracks.map((track) => track.language))];
  const language = preferredLanguage(languages, chosen);
  const on = wanted && !(needHls && playing.way === "webrtc");
  const shown = on ? tracks.find((track) => track.language === language) : undefined;
  useEffect(() => {
    for (const track of Array.from(video?.textTracks ?? [])) {
      if (track === shown) track.mode = "showing";
      // A disabled track loads no cues, so its captions would not be found.
      else if (track.kind === "captions" || track.mode === "showing") track.mode = "hidden";
    }
  }, [shown, video?.textTracks.length]);
  if (!reported && languages.length === 0) return undefined;
  const turn = (next: boolean): void => {
    setWanted(next);
    if (next && needHls) leaveWebrtc();
  };
  const choose = (value: string): void => {
    turn(value !== OFF);
    if (value === OFF) return;
    remember(LANGUAGE_KEY, value);
    setChosen(value);
  };
  return { on, toggle: () => turn(!on), languages, language, choose };
}

export function CaptionMenu({ on, languages, language, choose }: Captions): JSX.Element | null {
  if (languages.length === 0) return null;
  return (
    <label class="setting">
      {bar.captions}
      <select name="captions" value={on ? language : OFF} onInput={({ currentTarget }) => choose(currentTarget.value)}>
        <option value={OFF}>{bar.captionsOff}</option>
        {languages.map((tag) => (
          <option key={tag} value={tag}>
            {tag ? languageName(tag) : CC1}
          </option>
        ))}
      </select>
    </label>
  );
}
