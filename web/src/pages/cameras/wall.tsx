/** The user's sources and live streams side by side. Only visible tiles play. */
import type { JSX } from "preact";
import { useEffect, useReducer, useRef, useState } from "preact/hooks";
import { ownStreams, queries } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { previewToken } from "../../api/sources";
import { canDecode, supportsWebrtcVideo } from "../../play/status";
import { usePlayer, type Way } from "../../play/use-player";
import { cameraTexts as text } from "../../text/cameras";
import { Icon } from "../../ui/icons";
import { words } from "../../ui/notice";
import { watchPath } from "../../ui/parts";
import { recall, remember } from "../../ui/storage";
import { useVisible } from "../../ui/visible";
import { fitTiles, useSpace } from "./fit";
import { isCamera } from "./kind";
import { type Entry, EntryState, Filter, type Overview, Thumbnail } from "./overview";
import { RecordingTag } from "./recording";
import { tileMode } from "./tile-mode";

const SIZES = ["fit", "small", "medium", "large"] as const;
const SIZE_KEY = "keystone.wall";
/** A preview ends with its token, so a tile starts a new session before that. */
const RENEW_INTERVAL_MS = 3 * 3_600_000;
/** Nobody may be there to retry after a refusal or a network failure. */
const RETRY_INTERVAL_MS = 30_000;
/** How long a tile avoids WebRTC after its handshake has timed out. */
const BLOCKED_INTERVAL_MS = 600_000;
/** The same while other tiles play by WebRTC, which shows that the cause was load and not a firewall. */
const BUSY_INTERVAL_MS = 1_000;

/** Called with 1 when a tile starts to play by WebRTC, and with -1 when it stops. */
type CountWebrtc = (change: number) => void;

/** Live streams have a tile too, because some cameras publish by themselves. */
export const hasTile = ({ stream, source }: Entry): boolean => Boolean(source || stream.live || stream.reconnecting);

export function Wall({ overview }: { overview: Overview }): JSX.Element {
  const { found } = overview;
  const [size, setSize] = useState(() => SIZES.find((each) => each === recall(SIZE_KEY)) ?? "fit");
  const grid = useRef<HTMLUListElement>(null);
  const [webrtcTiles, countWebrtc] = useReducer((count: number, change: number) => count + change, 0);
  const { columns, rowHeight } = fitTiles(found.length, useSpace(grid));
  return (
    <>
      <Filter {...overview}>
        <fieldset class="segments">
          <legend class="sr">{text.size}</legend>
          {SIZES.map((each) => (
            <label key={each}>
              <input
                type="radio"
                name="size"
                checked={each === size}
                onChange={() => {
                  remember(SIZE_KEY, each);
                  setSize(each);
                }}
              />
              <span>{text.sizes[each]}</span>
            </label>
          ))}
        </fieldset>
        {document.fullscreenEnabled && (
          <button type="button" onClick={() => void grid.current?.requestFullscreen()}>
            <Icon name="full" /> {text.fullscreen}
          </button>
        )}
      </Filter>
      <ul class="wall" data-size={size} ref={grid} style={{ "--columns": columns, "--row": `${rowHeight}px` }}>
        {found.map((entry) => (
          <Tile key={entry.stream.id} entry={entry} webrtcWorks={webrtcTiles > 0} countWebrtc={countWebrtc} />
        ))}
      </ul>
    </>
  );
}

function modeOf({ live }: Stream, isBlocked: boolean): Way | "still" | undefined {
  const [navigation] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
  if (!live?.media) return live ? "still" : undefined;
  return tileMode(live.media, {
    webrtc: !isBlocked && supportsWebrtcVideo(),
    isMultiplexed: /^h[23]/.test(navigation?.nextHopProtocol ?? ""),
    decodes: canDecode,
  });
}

function Tile(props: { entry: Entry; webrtcWorks: boolean; countWebrtc: CountWebrtc }): JSX.Element {
  const { entry, webrtcWorks, countWebrtc } = props;
  const { stream, source } = entry;
  const tile = useRef<HTMLLIElement>(null);
  const isVisible = useVisible(tile);
  const [isBlocked, setBlocked] = useState(false);
  useEffect(() => {
    if (!isBlocked) return;
    const timer = setTimeout(() => setBlocked(false), webrtcWorks ? BUSY_INTERVAL_MS : BLOCKED_INTERVAL_MS);
    return () => clearTimeout(timer);
  }, [isBlocked, webrtcWorks]);
  const mode = isVisible ? modeOf(stream, isBlocked) : undefined;
  const error = stream.live ? undefined : source?.error;
  return (
    <li ref={tile} class={error ? "tile failing" : "tile"} data-mode={mode}>
      <a href={error || isCamera(entry) ? `/streams/${stream.id}` : watchPath(stream)}>
        <span class="tile-picture">
          {error ? (
            <span class="tile-error" title={error}>
              <Icon name="alert" /> {words(error)}
            </span>
          ) : (
            <Thumbnail {...entry} wanted={mode === "still"} />
          )}
          {mode && mode !== "still" && (
            <Video stream={stream} way={mode} onBlocked={() => setBlocked(true)} countWebrtc={countWebrtc} />
          )}
          {mode === "still" && (
            <span class="card-note" title={text.stillMeans}>
              {text.still}
            </span>
          )}
        </span>
        <span class="tile-caption">
          <span class="title" title={stream.title}>
            {stream.title}
          </span>
          {!error && (!stream.live || stream.live.stalled) && <EntryState {...entry} />}
          {stream.live && stream.record && isCamera(entry) && (
            <RecordingTag stream={stream} wanted={isVisible} only="stopped" />
          )}
        </span>
      </a>
    </li>
  );
}

function Video(props: { stream: Stream; way: Way; onBlocked: () => void; countWebrtc: CountWebrtc }): JSX.Element {
  const { stream, way, onBlocked, countWebrtc } = props;
  const video = useRef<HTMLVideoElement>(null);
  const [turn, setTurn] = useState(0);
  const token = previewToken(stream.id);
  const {
    state: { state },
    flowing,
    frozen,
  } = usePlayer(video, {
    id: stream.id,
    choice: way,
    ready: true,
    turn,
    stream,
    token: () => queries.fetchQuery(token),
    refresh: () => queries.refetchQueries({ queryKey: ownStreams.queryKey, stale: true }, { cancelRefetch: false }),
  });
  useEffect(() => {
    if (state === "blocked") onBlocked();
    const restart = (): void =>
      void queries.invalidateQueries({ queryKey: token.queryKey }).then(() => setTurn(turn + 1));
    const timer = setTimeout(restart, state === "refused" ? RETRY_INTERVAL_MS : RENEW_INTERVAL_MS);
    return () => clearTimeout(timer);
  }, [state, turn]);
  useEffect(() => {
    if (way !== "webrtc" || !flowing) return;
    countWebrtc(1);
    return () => countWebrtc(-1);
  }, [way, flowing]);
  return (
    <>
      <video ref={video} muted playsInline data-flowing={flowing && !frozen} />
      {(frozen || !flowing) && <span class="card-note">{text.connecting}</span>}
    </>
  );
}
