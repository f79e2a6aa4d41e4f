/** Pause, volume, picture-in-picture and full screen. They belong to the element, so they outlast a change of source. */
import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { recall, remember } from "../ui/storage";
import { isPaused, PAUSE_CHANGE, setPaused } from "./pause";
import { followSystemPauses } from "./system-pause";

/** The control bar is hidden after this long without input. */
const IDLE_TIMEOUT_MS = 3_000;
const VOLUME_KEY = "keystone.volume";

/** Carries over to the next page, until the tab is reloaded. */
let startsMuted: boolean | undefined;

export interface Sound {
  muted: boolean;
  /** 0 to 1. */
  volume: number;
}

export interface Controls {
  sound: Sound;
  setSound: (sound: Partial<Sound>) => void;
  /** The viewer has muted, unmuted or set the volume. */
  soundChosen: boolean;
  paused: boolean;
  togglePause: () => void;
  fullScreen: () => void;
  togglePictureInPicture: () => void;
  /** The control bar is visible. */
  shown: boolean;
  /** Shows the bar, and restarts its idle timeout. */
  wake: () => void;
  /** Toggles the bar. */
  tap: () => void;
}

/** Safari on an iPhone shows nothing but the video itself in full screen. */
type AppleVideo = HTMLVideoElement & { webkitEnterFullscreen?: () => void };

/** Firefox has its own button over every video, and no API. */
export const supportsPictureInPicture = (): boolean =>
  "pictureInPictureEnabled" in document && document.pictureInPictureEnabled;

/** The document, or the shadow root of `<keystone-player>`, outside of which only that element is visible. */
export const rootOf = (node: Node | null): Document | ShadowRoot => (node?.getRootNode() ?? document) as Document;

export function storedVolume(): number {
  const stored = Number.parseFloat(recall(VOLUME_KEY));
  return stored > 0 && stored <= 1 ? stored : 1;
}

/** Until the viewer chooses, only recordings outside a frame start with sound. A preview always starts muted. `muted` is the choice of an embedding page. */
export function useControls(
  video: RefObject<HTMLVideoElement | null>,
  stage: RefObject<HTMLElement | null>,
  source: "live" | "recording" | "preview",
  muted?: boolean,
): Controls {
  const [sound, set] = useState<Sound>(() => {
    if (source === "recording" && window === top) startsMuted ??= false;
    return { muted: source === "preview" || (muted ?? startsMuted ?? true), volume: storedVolume() };
  });
  const [soundChosen, setSoundChosen] = useState(source === "preview");
  const [paused, showPaused] = useState(false);
  const [shown, show] = useState(true);
  const idleTimer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);
  const wake = () => {
    show(true);
    clearTimeout(idleTimer.current);
    idleTimer.current = setTimeout(() => show(false), IDLE_TIMEOUT_MS);
  };
  useEffect(() => {
    wake();
    return () => clearTimeout(idleTimer.current);
  }, []);
  useLayoutEffect(() => {
    const element = video.current;
    if (!element) return;
    element.muted = sound.muted;
    element.volume = sound.volume;
  }, [sound]);
  useLayoutEffect(() => {
    const element = video.current;
    if (!element) return;
    followSystemPauses(element);
    element.addEventListener(PAUSE_CHANGE, () => showPaused(isPaused(element)));
    element.addEventListener("volumechange", () =>
      set((now) => {
        const { muted, volume } = element;
        return now.muted === muted && now.volume === volume ? now : { muted, volume };
      }),
    );
  }, []);
  return {
    sound,
    setSound: (change) => {
      const next = { ...sound, ...change };
      if (change.volume !== undefined) {
        next.muted = change.volume === 0;
        if (change.volume > 0) remember(VOLUME_KEY, change.volume);
      }
      if (source !== "preview") startsMuted = next.muted;
      setSoundChosen(true);
      set(next);
    },
    soundChosen,
    paused,
    togglePause: () => {
      if (video.current) setPaused(video.current, !isPaused(video.current));
      wake();
    },
    fullScreen: () => {
      if (rootOf(video.current).fullscreenElement) void document.exitFullscreen();
      else if (stage.current?.requestFullscreen) void stage.current.requestFullscreen().catch(() => undefined);
      else (video.current as AppleVideo | null)?.webkitEnterFullscreen?.();
    },
    togglePictureInPicture: () => {
      if (rootOf(video.current).pictureInPictureElement) void document.exitPictureInPicture();
      else void video.current?.requestPictureInPicture().catch(() => undefined);
    },
    shown,
    wake,
    tap: () => (shown ? show(false) : wake()),
  };
}
