/** `/streams/{stream}/live`: camera, microphone or screen, published by WHIP. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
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
import { bitrate, delay } from "../../ui/time";
import { WatchLink } from "../stream/share";
import {
  type CaptureSettings,
  canShareScreen,
  type Device,
  devices,
  QUALITIES,
  type Quality,
  type Source,
} from "./devices";
import { Elsewhere } from "./elsewhere";
import { Meter } from "./meter";
import { type Phase, type Publisher, type Shown, usePublisher } from "./publisher";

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

function Here({ stream }: { stream: Stream }): JSX.Element {
  const [publisher, shown] = usePublisher(stream.id);
  const { phase, media, problem, settings } = shown;
  /** Devices were on in this page, or shall be. */
  const [chosen, setChosen] = useState(false);
  useEffect(() => {
    if (phase !== "off") setChosen(true);
  }, [phase]);
  const wasLive = useRef(false);
  wasLive.current ||= phase === "live";
  const elsewhere = phase === "off" && !chosen && problem === undefined && Boolean(stream.live || stream.reconnecting);
  const preview = useRef<HTMLVideoElement>(null);
  useEffect(() => {
    if (preview.current) preview.current.srcObject = media ?? null;
  }, [media, elsewhere]);
  const turnOn = (change: Partial<CaptureSettings>) => void publisher.open(change);
  const choose = (change: Partial<CaptureSettings>) => (media ? turnOn(change) : publisher.prefer(change));
  // As people know themselves; but what a phone's back camera sees is read, as on the air.
  const facing = media?.getVideoTracks()[0]?.getSettings().facingMode;
  const mirrored = settings.source === "camera" && facing !== "environment";
  const busy = problem instanceof Problem && problem.code === "stream-busy";
  if (elsewhere) return <Elsewhere stream={stream} onHere={() => setChosen(true)} />;
  if (!canSendVideo()) return <NoH264 stream={stream} />;
  return (
    <div class="golive">
      <div class="stack">
        <div class="stage" data-phase={phase}>
          <video ref={preview} autoplay muted playsInline class={mirrored ? "mirror" : undefined} />
          <span class={`lamp on-video ${phase === "live" ? "live" : ""}`} role="status">
            {studio.live.phases[phase]}
          </span>
          {(phase === "off" || phase === "opening") && (
            <Sources phase={phase} onChoose={(source) => turnOn({ source })} />
          )}
        </div>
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
        {phase === "reconnecting" && <Note tone="warn">{studio.live.lost}</Note>}
        {phase === "idle" && wasLive.current && problem === undefined && <Note tone="good">{studio.live.stopped}</Note>}
        {media && <Meter media={media} />}
        <Buttons publisher={publisher} shown={shown} />
        {phase === "live" && (
          <section class="stack">
            <h2>{common.share}</h2>
            <WatchLink stream={stream} />
          </section>
        )}
        {phase === "live" && <Sent rates={shown.rates} quality={settings.quality} />}
      </div>
      <Choices shown={shown} onChange={choose} publisher={publisher} />
    </div>
  );
}

function NoH264({ stream }: { stream: Stream }): JSX.Element {
  return (
    <Note tone="warn">
      <p>{common.problems["no-h264"]}</p>
      <a class="button small" href={`/streams/${stream.id}/encoder`}>
        {studio.useEncoder}
      </a>
    </Note>
  );
}

function Sources({ phase, onChoose }: { phase: Phase; onChoose: (source: Source) => void }): JSX.Element {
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

function Buttons({ publisher, shown: { phase, media } }: { publisher: Publisher; shown: Shown }): JSX.Element | null {
  if (phase === "off" || phase === "opening") return null;
  return (
    <div class="actions">
      {phase === "idle" ? (
        <>
          <button type="button" class="primary big" onClick={() => publisher.start(false)}>
            <Icon name="live" /> {common.goLive}
          </button>
          <button type="button" onClick={() => publisher.close()}>
            {studio.live.turnOff}
          </button>
        </>
      ) : (
        <button type="button" class="danger big" onClick={() => publisher.stop()}>
          {common.stop}
        </button>
      )}
      {media && <Toggles media={media} />}
    </div>
  );
}

/** Microphone and picture off and on again without a break. */
function Toggles({ media }: { media: MediaStream }): JSX.Element {
  const [, turn] = useState(0);
  const on = (kind: string): boolean => media.getTracks().some((track) => track.kind === kind && track.enabled);
  const toggle = (kind: string) => {
    const next = !on(kind);
    for (const track of media.getTracks()) if (track.kind === kind) track.enabled = next;
    turn((n) => n + 1);
  };
  return (
    <>
      {media.getAudioTracks().length > 0 && (
        <button type="button" aria-pressed={!on("audio")} onClick={() => toggle("audio")}>
          <Icon name="mic" /> {on("audio") ? studio.live.mute : studio.live.unmute}
        </button>
      )}
      <button type="button" aria-pressed={!on("video")} onClick={() => toggle("video")}>
        <Icon name="camera" /> {on("video") ? studio.live.hidePicture : studio.live.showPicture}
      </button>
    </>
  );
}

/** Every session begins slowly: readings in a row before a lower quality is worth a word. */
const LIMITED_READINGS = 8;

/** A bitrate that grows by more than this from one reading to the next is still on its way up. */
const RISES = 1.08;

function Sent({ rates, quality }: { rates: Rates | undefined; quality: Quality }): JSX.Element {
  const row = useRef({ at: 0, kbps: 0, count: 0 });
  if (rates && rates.at !== row.current.at) {
    const { kbps, count } = row.current;
    const limited = rates.limited !== undefined && rates.kbps <= kbps * RISES;
    row.current = { at: rates.at, kbps: rates.kbps, count: limited ? count + 1 : 0 };
  }
  const lower = QUALITIES[QUALITIES.indexOf(quality) - 1];
  const text = studio.live;
  return (
    <>
      {rates?.limited !== undefined && row.current.count >= LIMITED_READINGS && (
        <Note tone="warn">
          {rates.limited === "cpu" ? text.cpu(quality.label) : text.bandwidth(quality.label)}{" "}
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
  onChange,
  publisher,
}: {
  shown: Shown;
  onChange: (change: Partial<CaptureSettings>) => void;
  publisher: Publisher;
}): JSX.Element {
  const [known, setKnown] = useState<{ cameras: Device[]; microphones: Device[] }>({ cameras: [], microphones: [] });
  useEffect(() => {
    const look = () => void devices().then(setKnown);
    look();
    navigator.mediaDevices?.addEventListener?.("devicechange", look);
    return () => navigator.mediaDevices?.removeEventListener?.("devicechange", look);
  }, [media]);
  const on = phase !== "off" && phase !== "opening";
  return (
    <aside class="panel choices">
      <h2>{studio.live.source}</h2>
      {on && canShareScreen() && (
        <div class="actions">
          <button
            type="button"
            class="small"
            onClick={() => onChange({ source: settings.source === "camera" ? "screen" : "camera" })}
          >
            <Icon name={settings.source === "camera" ? "screen" : "camera"} />
            {settings.source === "camera" ? studio.live.screenInstead : studio.live.cameraInstead}
          </button>
        </div>
      )}
      <Choice
        label={studio.live.camera}
        devices={known.cameras}
        value={settings.camera}
        disabled={phase === "opening" || (on && settings.source !== "camera")}
        onChoose={(camera) => onChange({ camera })}
      />
      <Choice
        label={studio.live.microphone}
        none={settings.source === "screen" ? studio.live.screenSound : undefined}
        devices={known.microphones}
        value={settings.microphone}
        disabled={phase === "opening"}
        onChoose={(microphone) => onChange({ microphone })}
      />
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
  none = studio.live.default,
  onChoose,
}: {
  label: string;
  none?: string | undefined;
  devices: Device[];
  value: string;
  disabled: boolean;
  onChoose: (id: string) => void;
}): JSX.Element {
  return (
    <label>
      {label}
      <select value={value} disabled={disabled} onChange={({ currentTarget }) => onChoose(currentTarget.value)}>
        <option value="">{none}</option>
        {all.map((device) => (
          <option key={device.id} value={device.id}>
            {device.label}
          </option>
        ))}
      </select>
    </label>
  );
}
