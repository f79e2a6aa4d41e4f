/** Tells an identified viewer that attendance is recorded, and reports what they play. */
import type { JSX, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { hasJoined, join } from "../../api/membership";
import { API_BASE } from "../../config";
import { isPersonal, statusToken } from "../../play/given";
import type { Playing } from "../../play/use-player";
import { audienceTexts } from "../../text/audience";
import { Icon } from "../../ui/icons";
import { useSite } from "../../ui/site";
import { Playtime } from "./playtime";

const SAMPLE_INTERVAL_MS = 250;
/** A browser that crashes loses at most this much. */
const REPORT_INTERVAL_MS = 30_000;

interface Props {
  stream: string;
  video: RefObject<HTMLVideoElement | null>;
  playing: Playing;
  /** A finished recording is playing. */
  replay: boolean;
}

/** The page's play token, if it says who the viewer is. */
async function personalToken(stream: string): Promise<string | undefined> {
  const given = await statusToken(stream);
  if (given !== undefined) return isPersonal(given) ? given : undefined;
  return hasJoined(stream) ? join(stream) : undefined;
}

export function Presence(props: Props): JSX.Element | null {
  const { stream, playing } = props;
  const { views_disabled } = useSite();
  const [token, setToken] = useState<string>();
  // After a failure the previous token stays, which is valid for hours more.
  const renew = (): void => void personalToken(stream).then(setToken, () => undefined);
  useEffect(renew, [stream, playing.state.state, hasJoined(stream)]);
  const latest = useRef({ ...props, token });
  latest.current = { ...props, token };
  const isRecorded = token !== undefined && !views_disabled;
  useEffect(() => (isRecorded ? startReporting(() => latest.current, renew) : undefined), [stream, isRecorded]);
  if (!isRecorded) return null;
  return (
    <p class="presence soft">
      <Icon name="users" /> {audienceTexts.recorded}
    </p>
  );
}

/** Returns the function that sends a last report and stops. */
function startReporting(current: () => Props & { token: string | undefined }, renew: () => void): () => void {
  const playtime = new Playtime();
  const sample = (): void => {
    const { video, playing, replay } = current();
    const element = video.current;
    const isMoving = element && !element.paused && !element.seeking && playing.flowing && !playing.frozen;
    playtime.add({
      at: performance.now(),
      position: isMoving ? element.currentTime : undefined,
      rate: element?.playbackRate || 1,
      replay,
    });
  };
  const report = async (): Promise<void> => {
    sample();
    const { stream, token } = current();
    const { spans, confirm } = playtime.report(performance.now());
    if (spans.length === 0 || token === undefined) return;
    const request = {
      method: "POST",
      keepalive: true,
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ token, spans }),
    };
    // What is not confirmed goes into the next report.
    const response = await fetch(`${API_BASE}/v1/streams/${stream}/attendance`, request).catch(() => undefined);
    if (response?.ok) confirm();
  };
  const timers = [setInterval(sample, SAMPLE_INTERVAL_MS), setInterval(() => report().then(renew), REPORT_INTERVAL_MS)];
  const listeners = new AbortController();
  // Phones may close a hidden page without another event.
  document.addEventListener("visibilitychange", () => document.hidden && report(), { signal: listeners.signal });
  // On the way to another site, a report from `pagehide` can be lost. iOS has no `beforeunload`.
  for (const type of ["beforeunload", "pagehide"]) addEventListener(type, report, { signal: listeners.signal });
  return () => {
    timers.forEach(clearInterval);
    listeners.abort();
    void report();
  };
}
