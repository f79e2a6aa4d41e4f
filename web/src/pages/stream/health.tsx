/** What the encoder sends, what is wrong with it, and how to fix it. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import type { SrtConnection, Stream, StreamHealth } from "../../api/schema";
import { health } from "../../api/studio-queries";
import { cameraTexts } from "../../text/cameras";
import { number } from "../../text/language";
import { studio } from "../../text/studio";
import { explain } from "../../text/warnings";
import { Help } from "../../ui/help";
import { Note, Refusal } from "../../ui/notice";
import { State } from "../../ui/parts";
import { bitrate, delay, percent } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { forCamera } from "../cameras/advice";
import type { StreamKind } from "../cameras/kind";

const STATUS_TONES = { offline: "plain", pending: "plain", good: "good", warning: "warn", error: "bad" } as const;
const SEVERITY_TONES = { info: "info", warning: "warn", error: "bad" } as const;

export function Health({ stream, kind }: { stream: Stream; kind?: StreamKind }): JSX.Element {
  const text = studio.health;
  const { data: reported, error } = useQuery(health(stream));
  const translated = reported && {
    ...reported,
    warnings: reported.warnings.map((warning) => ({ ...warning, ...explain(warning, reported.transcoding) })),
  };
  const data = translated && kind === "camera" ? forCamera(translated) : translated;
  const status = data?.status ?? "pending";
  const noSignal = stream.reconnecting || stream.live?.stalled;
  return (
    <div class="panel health" data-health={status}>
      <div class="head-row">
        <h2>{kind === "camera" ? cameraTexts.signal : text.title}</h2>
        {noSignal && <State is={text.noSignal} tone="warn" />}
        {!error && !noSignal && <State is={text.statuses[status]} tone={STATUS_TONES[status]} />}
      </div>
      <Refusal problem={error} />
      {data?.warnings.map(({ code, severity, message, remedy }) => (
        <Note key={code} tone={SEVERITY_TONES[severity]}>
          <p>{message}</p>
          <p>
            <strong>{remedy}</strong> <Help href="/docs/encoders.html#warnings" />
          </p>
        </Note>
      ))}
      {data && (kind !== "camera" || data.standby) && <Encoders stream={stream} health={data} />}
      {(data?.video || data?.audio) && <Tracks health={data} />}
      {data?.srt && <Srt link={data.srt} />}
    </div>
  );
}

/** Which encoder is on air, and whether another one can take over. */
function Encoders({
  stream: { live },
  health: { active_encoder, standby },
}: {
  stream: Stream;
  health: StreamHealth;
}): JSX.Element {
  const text = studio.health;
  const ready = standby?.state === "ready";
  const readyText = standby?.twin ? text.twin : text.ready;
  return (
    <dl class="facts">
      <dt>{text.onAir}</dt>
      <dd data-encoder="active">
        {live ? list(active_encoder && text.encoders[active_encoder], protocolName(live.protocol)) : "–"}
      </dd>
      <dt>{text.standby}</dt>
      <dd data-encoder="standby">
        {standby ? list(text.encoders[standby.encoder], protocolName(standby.protocol)) : text.noStandby}{" "}
        {standby && <State is={ready ? readyText : text.noSignal} tone={ready ? "good" : "warn"} />}
      </dd>
    </dl>
  );
}

/** Lines break between parts only. */
const list = (...parts: unknown[]): string =>
  parts
    .filter(Boolean)
    .map((part) => String(part).replaceAll(" ", "\u00a0"))
    .join(" · ");
const codecName = ({ codec, profile }: { codec: string; profile?: string | null | undefined }): string =>
  profile ? `${codec} ${profile}` : codec;

function Tracks({ health: { video, audio, stalls, transcoding } }: { health: StreamHealth }): JSX.Element {
  const text = studio.health;
  const videoFacts =
    video &&
    list(
      codecName(video),
      video.width && `${video.width} × ${video.height}`,
      video.frame_rate && `${number(video.frame_rate)} fps`,
      video.kbps && bitrate(video.kbps),
    );
  const audioFacts =
    audio &&
    list(
      codecName(audio),
      audio.sample_rate && `${number(audio.sample_rate / 1000, audio.sample_rate % 1000 ? 1 : 0)} kHz`,
      audio.channels && text.channels(audio.channels),
      audio.kbps && bitrate(audio.kbps),
    );
  const conversions = (["video", "audio", "webrtc"] as const).filter((what) => transcoding?.[what]);
  const ladder = transcoding?.ladder ?? [];
  return (
    <dl class="facts">
      <dt>{text.video}</dt>
      <dd>{videoFacts ?? "–"}</dd>
      <dt>{text.audio}</dt>
      <dd>{audioFacts ?? "–"}</dd>
      <dt>{text.keyframes}</dt>
      <dd>{video?.keyframe_interval_ms ? text.every(delay(video.keyframe_interval_ms)) : "–"}</dd>
      <dt>{text.stalls}</dt>
      <dd>{number(stalls)}</dd>
      {conversions.length > 0 && (
        <>
          <dt>{text.converted}</dt>
          <dd>{list(...conversions.map((what) => text.conversions[what]))}</dd>
        </>
      )}
      {ladder.length > 0 && (
        <>
          <dt>{text.ladder}</dt>
          <dd>{list(...ladder.map(({ name }) => name))}</dd>
        </>
      )}
    </dl>
  );
}

/** Packets are counted from the start of the encoder's connection. */
function Srt({ link }: { link: SrtConnection }): JSX.Element {
  const text = studio.health.srt;
  // Retransmissions count as received, so only packets that were never recovered are added.
  const sent = link.packets_received + link.packets_dropped;
  const share = (packets: number) => list(number(packets), packets > 0 && sent > 0 && percent(packets / sent, 2));
  return (
    <dl class="facts">
      <dt>{text.title}</dt>
      <dd>{link.encrypted ? text.encrypted : text.unencrypted}</dd>
      <dt>{text.roundTrip}</dt>
      <dd>{delay(link.rtt_ms)}</dd>
      <dt>{text.latency}</dt>
      <dd>{delay(link.latency_ms)}</dd>
      <dt>{text.lost}</dt>
      <dd>{share(link.packets_lost)}</dd>
      <dt>{text.retransmitted}</dt>
      <dd>{number(link.packets_retransmitted)}</dd>
      <dt>{text.dropped}</dt>
      <dd>{share(link.packets_dropped)}</dd>
    </dl>
  );
}
