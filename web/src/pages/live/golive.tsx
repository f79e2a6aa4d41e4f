/** `/streams/{stream}/live`: camera, microphone and screen, published by WHIP. */
import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import type { Rates } from "../../../rtc/src/stats";
import { canSendH264, canSendVideo } from "../../../rtc/src/whip";
import type { Stream } from "../../api/schema";
import { common } from "../../text/common";
import { studio } from "../../text/studio";
import { Icon } from "../../ui/icons";
import { Note, Refusal } from "../../ui/notice";
import { useOnAir } from "../../ui/onair";
import { Empty, Figure } from "../../ui/parts";
import { useStore } from "../../ui/store";
import { bitrate, delay } from "../../ui/time";
import { WatchLink } from "../stream/share";
import { Connection, useLimitation } from "./connection";
import { Buttons, PhoneButtons } from "./controls";
import { type CaptureSettings, canShareScreen, type Device, devices, QUALITIES, type Quality } from "./devices";
import { Elsewhere } from "./elsewhere";
import { type Layout, sceneFor } from "./layout";
import { Layouts } from "./layouts";
import { Meter } from "./meter";
import { Badge } from "./on-air";
import { type Phase, type Publisher, type Shown, usePublisher } from "./publisher";
import { microphoneOf, screenSoundOf } from "./tracks";
import "../../styles/studio.css";

export function GoLive({ stream }: { stream: Stream }): JSX.Element {
  const onAir = useOnAir();
  if (onAir === undefined || onAir.stream === stream.id) return <Here stream={stream} />;
  return (
    <Empty icon="live" title={studio.live.elsewhere}>
      <p>{studio.live.elsewhereNext}</p>
      <a class="button" href={`/streams/${onAir.stream}/live`}>
        {studio.live.goThere}
      </a>
    </Empty>
  );
}

/** A phone, upright or sideways. */
const PHONE = "(max-width: 40rem), (orientation: landscape) and (max-height: 30rem)";

function useMedia(query: string): boolean {
  const list = useMemo(() => matchMedia(query), [query]);
  return useStore(
    (listener) => {
      list.addEventListener("change", listener);
      return () => list.removeEventListener("change", listener);
    },
    () => list.matches,
  );
}

type Devices = Awaited<ReturnType<typeof devices>>;

/** Read again for new `media`, because devices are named only after access was granted. */
function useDevices(media: MediaStream | undefined): Devices {
  const [known, setKnown] = useState<Devices>({ cameras: [], microphones: [] });
  useEffect(() => {
    const read = () => void devices().then(setKnown);
    read();
    navigator.mediaDevices?.addEventListener?.("devicechange", read);
    return () => navigator.mediaDevices?.removeEventListener?.("devicechange", read);
  }, [media]);
  return known;
}

function Here({ stream }: { stream: Stream }): JSX.Element {
  const [publisher, shown] = usePublisher(stream.id);
  const { phase, media, problem, settings, rates } = shown;
  /** Devices have been opened or requested on this page. */
  const [chosen, setChosen] = useState(false);
  useEffect(() => {
    if (phase !== "off") setChosen(true);
  }, [phase]);
  const known = useDevices(media);
  const limitation = useLimitation(rates);
  const full = useMedia(PHONE) && media !== undefined;
  const touch = useMedia("(pointer: coarse)");
  const elsewhere = phase === "off" && !chosen && problem === undefined && Boolean(stream.live || stream.reconnecting);
  if (elsewhere) return <Elsewhere stream={stream} onHere={() => setChosen(true)} />;
  if (!canSendVideo()) return <NoH264 stream={stream} />;
  const choose = (change: Partial<CaptureSettings>) => (media ? void publisher.open(change) : publisher.prefer(change));
  const canFlip = (full || touch) && settings.cameraOn && known.cameras.length > 1;
  const share = <WatchLink stream={stream} />;
  const sent = phase === "live" && <Sent rates={rates} limitation={limitation} quality={settings.quality} />;
  const choices = <Choices shown={shown} known={known} onChange={choose} publisher={publisher} />;
  const layouts = <Layouts publisher={publisher} shown={shown} />;
  const controls = { stream, publisher, shown, canFlip };
  return (
    <div class={full ? "golive full" : "golive"}>
      <div class="stack">
        <div class="desk">
          <div class="stage" data-phase={phase}>
            <Preview shown={shown} />
            {!media && <Sources phase={phase} onChoose={(layout) => void publisher.open(sceneFor(layout))} />}
            <div class="status">
              <Badge phase={phase} rehearsal={Boolean(stream.rehearsal)} />
              {stream.rehearsal && <span class="audience-hint">{studio.live.closed}</span>}
              <Connection phase={phase} rates={rates} limitation={limitation} />
            </div>
          </div>
          <Notes publisher={publisher} shown={shown} />
          {media && (
            <div class="inputs">
              {!full && layouts}
              <Meter media={media} />
            </div>
          )}
          {full ? (
            <PhoneButtons {...controls} share={share} settings={[layouts, choices, sent]} />
          ) : (
            <Buttons {...controls} />
          )}
        </div>
        {!full && phase === "live" && (
          <section class="stack">
            <h2>{common.share}</h2>
            {share}
          </section>
        )}
        {!full && sent}
      </div>
      {!full && choices}
    </div>
  );
}

/** Covers a video with its current frame, because it is black until its next source delivers one. */
function holdFrame(video: HTMLVideoElement, cover: HTMLCanvasElement): void {
  cover.width = video.videoWidth;
  cover.height = video.videoHeight;
  cover.getContext("2d")?.drawImage(video, 0, 0);
}

function Preview({ shown: { output: media, settings } }: { shown: Shown }): JSX.Element {
  const video = useRef<HTMLVideoElement>(null);
  const cover = useRef<HTMLCanvasElement>(null);
  const uncover = (): void => {
    if (cover.current) Object.assign(cover.current, { width: 0, className: video.current?.className });
  };
  useEffect(() => {
    const element = video.current;
    if (!element) return;
    if (!media) uncover();
    else if (cover.current && element.videoWidth > 0) holdFrame(element, cover.current);
    element.srcObject = media ?? null;
    // Phones pause videos in the background. A refusal affects only the preview.
    const resume = () => media && !document.hidden && element.play().catch(() => undefined);
    document.addEventListener("visibilitychange", resume);
    return () => document.removeEventListener("visibilitychange", resume);
  }, [media]);
  // People expect a mirror of themselves, but not of what the back camera sees.
  const facing = useMemo(() => media?.getVideoTracks()[0]?.getSettings().facingMode, [media]);
  const mirrored = settings.layout === "camera" && facing !== "environment";
  return (
    <>
      <video ref={video} autoplay muted playsInline class={mirrored ? "mirror" : undefined} onLoadedData={uncover} />
      <canvas ref={cover} />
    </>
  );
}

function Notes({ publisher, shown }: { publisher: Publisher; shown: Shown }): JSX.Element {
  const { phase, problem, media, settings } = shown;
  const wasLive = useRef(false);
  wasLive.current ||= phase === "live";
  const busy = problem instanceof Problem && problem.code === "stream-busy";
  return (
    <div class="notes">
      {!canSendH264() && <Note tone="info">{studio.live.vp8}</Note>}
      {busy && (
        <Note tone="warn">
          <p>{studio.live.busy}</p>
          <button type="button" onClick={() => publisher.start(true)}>
            {studio.live.here}
          </button>
        </Note>
      )}
      <Refusal problem={busy ? undefined : problem}>
        {shown.dropped && (
          <button type="button" class="primary" onClick={() => void publisher.restart()}>
            <Icon name="live" /> {studio.live.again}
          </button>
        )}
      </Refusal>
      {media && !settings.cameraOn && !settings.screenOn && <Note tone="warn">{studio.live.blank}</Note>}
      {shown.interrupted && <Note tone="warn">{studio.live.interrupted}</Note>}
      {phase === "reconnecting" && <Note tone="warn">{studio.live.lost}</Note>}
      {phase === "idle" && wasLive.current && problem === undefined && <Note tone="good">{studio.live.stopped}</Note>}
    </div>
  );
}

function NoH264({ stream }: { stream: Stream }): JSX.Element {
  return (
    <Note tone="warn">
      <p>{studio.refusals["no-h264"]}</p>
      <a class="button small" href={`/streams/${stream.id}/encoder`}>
        {studio.useEncoder}
      </a>
    </Note>
  );
}

function Sources({ phase, onChoose }: { phase: Phase; onChoose: (layout: Layout) => void }): JSX.Element {
  if (phase === "opening") {
    return (
      <div class="curtain" role="status">
        <span class="spinner" />
        <p>{studio.live.allow}</p>
      </div>
    );
  }
  return (
    <div class="curtain">
      <p class="big">{studio.live.what}</p>
      <p>{studio.live.unseen}</p>
      <div class="actions">
        <button type="button" class="primary" onClick={() => onChoose("camera")}>
          <Icon name="camera" /> {studio.live.useCamera}
        </button>
        {canShareScreen() && (
          <button type="button" class="over" onClick={() => onChoose("screen")}>
            <Icon name="screen" /> {studio.live.shareScreen}
          </button>
        )}
      </div>
    </div>
  );
}

interface SentProps {
  rates: Rates | undefined;
  limitation: string | undefined;
  quality: Quality;
}

function Sent({ rates, limitation, quality }: SentProps): JSX.Element {
  const lower = QUALITIES[QUALITIES.indexOf(quality) - 1];
  const text = studio.live;
  return (
    <>
      {limitation && (
        <Note tone="warn">
          {limitation === "cpu" ? text.cpu(quality.label) : text.bandwidth(quality.label)}{" "}
          {lower && text.lower(lower.label)}
        </Note>
      )}
      <dl class="figures">
        <Figure id="frames" label={text.framesSent} value={rates?.frames ?? 0} />
        <Figure id="fps" label={text.framesPerSecond} value={rates?.fps ?? 0} />
        <Figure id="kbps" label={text.bitrate} value={bitrate(rates?.kbps ?? 0)} />
        <Figure id="size" label={text.picture} value={rates?.width ? `${rates.width} × ${rates.height}` : "–"} />
        <Figure id="rtt" label={text.roundTrip} value={rates?.rtt === undefined ? "–" : delay(rates.rtt)} />
      </dl>
    </>
  );
}

function Choices({
  shown: { phase, media, settings, simulcast },
  known,
  onChange,
  publisher,
}: {
  shown: Shown;
  known: Devices;
  onChange: (change: Partial<CaptureSettings>) => void;
  publisher: Publisher;
}): JSX.Element {
  return (
    <aside class="panel choices">
      <h2>{studio.live.source}</h2>
      <Choice
        label={studio.live.camera}
        devices={known.cameras}
        value={settings.camera}
        disabled={phase === "opening"}
        onChoose={(camera) => onChange({ camera })}
      />
      <Choice
        label={studio.live.microphone}
        devices={known.microphones}
        value={settings.microphone}
        disabled={phase === "opening"}
        onChoose={(microphone) => onChange({ microphone })}
      />
      {media && screenSoundOf(media) && (
        <Note tone={microphoneOf(media) ? "info" : "warn"}>
          {microphoneOf(media) ? studio.live.screenSoundMixed : studio.live.screenSoundOnly}
        </Note>
      )}
      <label>
        {studio.live.quality}
        <select
          name="quality"
          disabled={publisher.onAir}
          value={settings.quality.label}
          onChange={({ currentTarget }) =>
            publisher.choose(QUALITIES.find(({ label }) => label === currentTarget.value) ?? settings.quality)
          }
        >
          {QUALITIES.map(({ label, bitrate: most }) => (
            <option key={label} value={label}>
              {studio.live.upTo(label, bitrate(most / 1000))}
            </option>
          ))}
        </select>
      </label>
      <label class="choice">
        <input
          type="checkbox"
          name="simulcast"
          checked={simulcast}
          disabled={publisher.onAir}
          onChange={({ currentTarget }) => publisher.setSimulcast(currentTarget.checked)}
        />
        <span>
          <strong>{studio.live.simulcast}</strong>
          <span class="soft">{studio.live.simulcastMeans}</span>
        </span>
      </label>
    </aside>
  );
}

function Choice({
  label,
  devices: all,
  value,
  disabled,
  onChoose,
}: {
  label: string;
  devices: Device[];
  value: string;
  disabled: boolean;
  onChoose: (id: string) => void;
}): JSX.Element {
  return (
    <label>
      {label}
      <select value={value} disabled={disabled} onChange={({ currentTarget }) => onChoose(currentTarget.value)}>
        <option value="">{studio.live.default}</option>
        {all.map((device) => (
          <option key={device.id} value={device.id}>
            {device.label}
          </option>
        ))}
      </select>
    </label>
  );
}
