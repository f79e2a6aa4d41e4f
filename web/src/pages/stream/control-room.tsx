/** Everything about a running broadcast on one screen: preview, health, viewers, recording, restreams, and ending it. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { call, tokenFor } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Live, Reconnecting, Stream } from "../../api/schema";
import { source } from "../../api/sources";
import { health, history, streamKeys } from "../../api/studio-queries";
import { Stage } from "../../play/stage";
import { type Choice, usePlayer } from "../../play/use-player";
import { number } from "../../text/language";
import { sourceTexts } from "../../text/source";
import { studio } from "../../text/studio";
import { History } from "../../ui/charts";
import { Confirm } from "../../ui/dialog";
import { Note, Refusal } from "../../ui/notice";
import { useOnAir } from "../../ui/onair";
import { Figure, Ticking, Waiting } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { between, bitrate, span } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { Health } from "./health";
import { revokeKey } from "./keys";
import { Outputs } from "./outputs";
import { RecordingStatus } from "./recordings";

/** The charts show at most this much recent history. */
const DRAWN_MS = 3 * 3600 * 1000;

const reload = ({ id }: Stream) => queries.invalidateQueries({ queryKey: ["stream", id] }, { cancelRefetch: false });

export function ControlRoom({ stream }: { stream: Stream }): JSX.Element {
  const text = studio.overview;
  const { recordings } = useSite();
  const { reconnecting } = stream;
  // `stream.live` is absent while the encoder reconnects, but the broadcast and its charts go on.
  const lastLive = useRef(stream.live);
  lastLive.current = stream.live ?? lastLive.current;
  const live = lastLive.current;
  const since = (live ?? reconnecting)?.since;
  return (
    <div class="stack">
      {reconnecting && <Dropout {...reconnecting} />}
      <div class="control-room">
        <div class="stack">
          {stream.on_demand ? <PreviewOnRequest stream={stream} /> : <Preview stream={stream} />}
          <div class="head-row">
            <dl class="figures grow">
              <Figure label={studio.viewers} id="viewers" value={stream.live ? number(stream.live.viewers) : "–"} />
              <Figure
                label={text.liveFor}
                value={live ? <Ticking text={() => span(between(live.since, undefined))} /> : "–"}
              />
            </dl>
            {(live?.session || reconnecting) && <EndBroadcast stream={stream} />}
          </div>
          {recordings && since && !stream.rehearsal && <RecordingStatus stream={stream} since={since} />}
        </div>
        <Health stream={stream} />
      </div>
      <Outputs stream={stream} />
      {live && <Statistics stream={stream} live={live} />}
    </div>
  );
}

function Dropout({ since, until }: Reconnecting): JSX.Element {
  const text = studio.overview;
  // Clamped to the window, because this computer's clock may be wrong.
  const left = () => Math.max(0, Math.min(between(since, until), (Date.parse(until) - Date.now()) / 1000));
  return (
    <Note tone="warn">
      <p>
        <strong>{text.dropout}</strong>{" "}
        <span role="timer">
          <Ticking every={1_000} text={() => text.dropoutEnds(span(left()))} />
        </span>
      </p>
    </Note>
  );
}

/** A player keeps an on-demand source running and restarts it, so the preview starts only after a click. */
function PreviewOnRequest({ stream }: { stream: Stream }): JSX.Element {
  const [requested, setRequested] = useState(false);
  return requested ? <Preview stream={stream} /> : <PreviewOffer onAccept={() => setRequested(true)} />;
}

export function PreviewOffer({ onAccept }: { onAccept: () => void }): JSX.Element {
  return (
    <div class="stage">
      <div class="curtain">
        <button type="button" class="primary" onClick={onAccept}>
          {sourceTexts.preview}
        </button>
        <p>{sourceTexts.previewMeans}</p>
      </div>
    </div>
  );
}

function Preview({ stream }: { stream: Stream }): JSX.Element {
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  const playing = usePlayer(video, {
    id: stream.id,
    choice,
    ready: true,
    turn,
    stream,
    token: (way) => tokenFor(stream.id, "play", way === "hls", true),
    refresh: () => reload(stream),
  });
  return (
    <Stage
      video={video}
      playing={playing}
      choice={choice}
      onChoose={setChoice}
      again={() => setTurn(turn + 1)}
      preview
    />
  );
}

function EndBroadcast({ stream }: { stream: Stream }): JSX.Element {
  const text = studio.overview;
  const [confirming, setConfirming] = useState(false);
  const onAir = useOnAir();
  const fromThisWindow = onAir?.stream === stream.id && onAir.phase === "live";
  const standby = useQuery(health(stream)).data?.standby;
  const [revoke, setRevoke] = useState(false);
  const keys = useQuery({ ...streamKeys(stream.id), enabled: confirming, staleTime: 0 });
  const key = keys.data?.items.find(({ in_use }) => in_use);
  const end = async () => {
    if (revoke && key) await revokeKey(stream.id, key);
    // A standby would take over from a publisher that merely stops.
    if (standby || !fromThisWindow) await call("POST /v1/streams/{stream}:end", { path: { stream: stream.id } });
    if (onAir?.stream === stream.id) onAir.stop();
    await reload(stream);
  };
  return (
    <>
      <button type="button" class="danger" onClick={() => setConfirming(true)}>
        {text.end}
      </button>
      {confirming && (
        <Confirm title={studio.sessions.endStreamer} verb={text.end} act={end} onClose={() => setConfirming(false)}>
          <p>{text.endMeans}</p>
          {!fromThisWindow && <p>{text.stopEncoder}</p>}
          {!fromThisWindow && key && (
            <label class="choice">
              <input type="checkbox" checked={revoke} onChange={() => setRevoke(!revoke)} />
              <span>
                <strong>{text.blockEncoder}</strong>
                <span class="soft">{text.blockEncoderMeans}</span>
              </span>
            </label>
          )}
        </Confirm>
      )}
    </>
  );
}

function Statistics({ stream, live }: { stream: Stream; live: Live }): JSX.Element {
  const from = useMemo(
    () => new Date(Math.max(Date.parse(live.since), Date.now() - DRAWN_MS)).toISOString(),
    [live.since],
  );
  const { data, error } = useQuery(history(stream.id, from));
  const last = data?.items.at(-1);
  // The edge measures the encoder within seconds; the history is the node's average over 30 s.
  const tracks = useQuery(health(stream)).data;
  const pulled = useQuery(source(stream.id)).data;
  const scheme = pulled?.state === "live" ? pulled.server?.split(":")[0]?.toUpperCase() : undefined;
  const incoming = (tracks?.video?.kbps ?? 0) + (tracks?.audio?.kbps ?? 0) || last?.kbps_in;
  const text = studio.overview;
  return (
    <div class="panel">
      <h2>{text.statistics}</h2>
      <dl class="figures">
        <Figure label={text.incoming} value={measured(stream.live && !stream.live.stalled ? incoming : undefined)} />
        <Figure label={text.outgoing} value={last ? bitrate(last.kbps_out) : "–"} />
        <Figure label={text.protocol} value={scheme ?? protocolName(live.protocol)} />
        <Figure label={studio.mediaNode} value={live.node} />
      </dl>
      <Refusal problem={data === undefined ? error : undefined} />
      {data === undefined && error === null && <Waiting rows={2} what={studio.loadingFigures} />}
      {data && <History samples={data.items} />}
    </div>
  );
}

/** The incoming bitrate is 0 until it has been measured. */
function measured(kbps: number | undefined): string {
  return kbps ? bitrate(kbps) : "–";
}
