/** The player's controls and statistics. Loaded separately, so that they do not delay the first frame. */
import type { ComponentChildren, JSX, RefObject } from "preact";
import { useState } from "preact/hooks";
import { bar } from "../text/bar";
import { common } from "../text/common";
import { locale } from "../text/language";
import { Icon, type IconName } from "../ui/icons";
import { Figure } from "../ui/parts";
import { usePopover } from "../ui/popover";
import { bitrate, delay } from "../ui/time";
import { AudioMenu } from "./audio-menu";
import { CaptionMenu, type Captions, useCaptions } from "./caption-menu";
import { type Controls, supportsPictureInPicture } from "./controls";
import { useKeys } from "./keys";
import { SeekBar } from "./seek-bar";
import { SKIP_S, type Timeline, useTimeline } from "./timeline";
import type { Choice, Playing } from "./use-player";

interface Props {
  video: RefObject<HTMLVideoElement | null>;
  playing: Playing;
  controls: Controls;
  choice: Choice;
  onChoose: (choice: Choice) => void;
  theatre: (() => void) | undefined;
  onTimeline?: ((timeline: Timeline | undefined) => void) | undefined;
  children: ComponentChildren;
}

export function Bar(props: Props): JSX.Element {
  const { video, playing, controls, theatre, children } = props;
  const { paused, togglePause, fullScreen, togglePictureInPicture } = controls;
  const { state, phase, flowing, way } = playing;
  const [stats, setStats] = useState(false);
  const shown = controls.shown || paused || !flowing;
  const timeline = useTimeline(video.current, playing, paused, shown);
  props.onTimeline?.(timeline);
  const captions = useCaptions(video.current, playing, () => props.choice === "webrtc" && props.onChoose("auto"));
  // Captions are found after the first frame, or when somebody first speaks. Until then, the key can only turn them on.
  const toggleCaptions = captions?.toggle ?? (() => playing.captions.setWanted(true));
  useKeys(video, { controls, timeline, theatre, toggleCaptions });
  /** Video is about to play, so an open menu stays open. */
  const expected =
    !["refused", "blocked"].includes(state.state) && ["loading", "reconnecting", "interrupted"].includes(phase);
  return (
    <>
      <Stats playing={playing} shown={stats && flowing} />
      {(flowing || expected || (way === "recording" && timeline)) && (
        <div class="controls" data-shown={shown} onPointerUp={controls.wake}>
          {timeline && <SeekBar timeline={timeline} />}
          <ControlButton
            icon={paused ? "play" : "pause"}
            label={paused ? common.player.play : bar.pause}
            keys="k"
            onClick={togglePause}
          />
          {timeline && (
            <ControlButton icon="rewind" label={bar.rewind} keys="j" onClick={() => timeline.skip(-SKIP_S)} />
          )}
          {timeline && (
            <ControlButton
              icon="forward"
              label={bar.forward}
              keys="l"
              onClick={() => timeline.skip(SKIP_S)}
              aria-disabled={timeline.live}
            />
          )}
          <Volume {...controls} />
          <span class="spring" />
          {children}
          {captions && (
            <ControlButton
              icon="captions"
              label={bar.captions}
              keys="c"
              onClick={captions.toggle}
              aria-pressed={captions.on}
            />
          )}
          <Settings {...props} captions={captions} stats={stats} onStats={setStats} />
          {supportsPictureInPicture() && (
            <ControlButton icon="float" label={bar.float} keys="i" onClick={togglePictureInPicture} />
          )}
          {theatre && <ControlButton icon="theatre" label={bar.theatre} keys="t" onClick={theatre} />}
          <ControlButton icon="full" label={bar.fullScreen} keys="f" onClick={fullScreen} />
        </div>
      )}
    </>
  );
}

function Volume({ sound, setSound }: Controls): JSX.Element {
  const silent = sound.muted || sound.volume === 0;
  return (
    <span class="volume">
      <ControlButton
        icon={silent ? "mute" : "sound"}
        label={silent ? common.player.unmute : bar.mute}
        keys="m"
        onClick={() => setSound({ muted: !sound.muted, ...(sound.volume === 0 ? { volume: 1 } : {}) })}
      />
      <input
        type="range"
        aria-label={bar.volume}
        min={0}
        max={1}
        step={0.05}
        value={silent ? 0 : sound.volume}
        onInput={({ currentTarget }) => setSound({ volume: Number(currentTarget.value) })}
      />
    </span>
  );
}

function ControlButton({
  icon,
  label,
  keys,
  onClick,
  ...state
}: {
  icon: IconName;
  label: string;
  keys: string;
  onClick: () => void;
  "aria-pressed"?: boolean;
  "aria-disabled"?: boolean;
}): JSX.Element {
  return (
    <button
      type="button"
      class={`press ${icon}`}
      aria-label={label}
      title={`${label} (${keys})`}
      onClick={onClick}
      {...state}
    >
      <Icon name={icon} />
    </button>
  );
}

const CHOICES: readonly Choice[] = ["auto", "webrtc", "hls"];
const SPEEDS = [0.5, 0.75, 1, 1.25, 1.5, 2, 4, 8];

function Speed({ video }: { video: HTMLVideoElement }): JSX.Element {
  return (
    <label class="setting">
      {bar.speed}
      <select
        value={video.playbackRate}
        onInput={({ currentTarget }) => {
          video.playbackRate = Number(currentTarget.value);
        }}
      >
        {SPEEDS.map((speed) => (
          <option key={speed} value={speed}>
            {speed.toLocaleString(locale())}×
          </option>
        ))}
      </select>
    </label>
  );
}

/** A menu of the renditions, or the video's size if there is only one. */
function Quality({ playing: { quality, rates } }: { playing: Playing }): JSX.Element | null {
  const { renditions, pinned, pin } = quality;
  const size = rates && rates.width > 0 ? rates : undefined;
  if (renditions.length < 2) {
    return size ? (
      <p>
        {bar.quality} <small>{bar.original(`${size.width} × ${size.height}`)}</small>
      </p>
    ) : null;
  }
  return (
    <label class="setting">
      <span>
        {bar.quality} <small>{size ? bar.nowPlaying(shortSide(size)) : common.loading}</small>
      </span>
      <select
        name="quality"
        value={pinned ?? ""}
        onInput={({ currentTarget }) => pin(currentTarget.value || undefined)}
      >
        <option value="">{bar.automatic}</option>
        {renditions.map((rendition) => (
          <option key={rendition.name} value={rendition.name}>
            {rendition.name === "source" ? bar.original(shortSide(rendition)) : shortSide(rendition)}
          </option>
        ))}
      </select>
    </label>
  );
}

const shortSide = ({ width, height }: { width: number; height: number }): string => `${Math.min(width, height)}p`;

function Settings(
  props: Props & { captions: Captions | undefined; stats: boolean; onStats: (on: boolean) => void },
): JSX.Element {
  const { video, choice, onChoose, stats, onStats } = props;
  const { way } = props.playing;
  const { root, open, set } = usePopover();
  return (
    <div class="settings" ref={root}>
      <button type="button" class="press" aria-label={common.settings} aria-expanded={open} onClick={() => set(!open)}>
        <Icon name="gear" />
      </button>
      {open && (
        <div class="options">
          <AudioMenu {...props.playing.audio} />
          {props.captions && <CaptionMenu {...props.captions} />}
          {way === "recording" && video.current ? (
            <Speed video={video.current} />
          ) : (
            <fieldset>
              <legend>{bar.playback}</legend>
              {CHOICES.map((value) => (
                <label key={value}>
                  <input
                    type="radio"
                    name="playback"
                    value={value}
                    checked={value === choice}
                    onChange={() => onChoose(value)}
                  />
                  <span>
                    {bar.choices[value].label} <small>{bar.choices[value].means}</small>
                  </span>
                </label>
              ))}
            </fieldset>
          )}
          <Quality playing={props.playing} />
          <label>
            <input type="checkbox" checked={stats} onChange={({ currentTarget }) => onStats(currentTarget.checked)} />
            <span>{bar.stats}</span>
          </label>
        </div>
      )}
    </div>
  );
}

/** Playback statistics, as measured by this browser. */
function Stats({ playing: { rates, flowing, way }, shown }: { playing: Playing; shown: boolean }): JSX.Element {
  const { figures } = bar;
  const now = flowing ? rates : undefined;
  const figure = (value: number | undefined, text: (known: number) => string) =>
    value === undefined ? "–" : text(value);
  return (
    <dl class="stats" hidden={!shown}>
      <Figure id="way" label={figures.way} value={way === "webrtc" ? "WebRTC" : "HLS"} />
      <Figure id="size" label={figures.size} value={now && now.width > 0 ? `${now.width} × ${now.height}` : "–"} />
      <Figure id="fps" label={figures.fps} value={now?.fps ?? 0} />
      <Figure id="kbps" label={figures.kbps} value={now && now.kbps > 0 ? bitrate(now.kbps) : "–"} />
      <Figure id="latency" label={figures.latency} value={figure(now?.latency, delay)} />
      <Figure id="rtt" label={figures.rtt} value={figure(now?.rtt, delay)} />
      <Figure id="lost" label={figures.lost} value={now?.lost ?? 0} />
      <Figure id="frames" label={figures.frames} value={now?.frames ?? 0} />
      <Figure id="audio" label={figures.audio} value={now?.audioPackets ?? 0} />
    </dl>
  );
}
