/** Ready-made encoder settings. Pure, for testing. */
import type { Ingest } from "../../api/schema";
import { studio } from "../../text/studio";

/** An encoder setting, or a complete command. */
export interface Field {
  label: string;
  value: string;
  secret?: boolean;
  block?: boolean;
}

export interface Recipe {
  id: string;
  name: string;
  steps: string[];
  /** What can cut a broadcast short. */
  warning?: string;
  fields: Field[];
  /** What a backup encoder uses instead. */
  backup: Field[];
  /** Whether it includes SRT, so that the stream's passphrase applies. */
  usesSrt?: boolean;
  /** Links that set up a phone app, shown as QR codes. */
  codes?: AppLink[];
}

export interface AppLink {
  label: string;
  url: string;
}

/** The placeholder while this window does not know the key. */
export const NO_KEY = "YOUR_STREAM_KEY";
const NO_PASSPHRASE = "YOUR_PASSPHRASE";
/** Encoders disagree about percent-decoding, so other passphrases are not put into URLs. */
const URL_SAFE = /^[\w.~-]+$/;

const TEST_PICTURE = "-re -f lavfi -i testsrc2=size=1280x720:rate=30 -re -f lavfi -i sine";
const H264 =
  "-c:v libx264 -preset veryfast -profile:v baseline -tune zerolatency -bf 0 -g 60 -b:v 2500k -pix_fmt yuv420p";
/** Each output has its own queue and reconnects by itself, so a failed edge does not hold up the other. */
const TEE =
  "-flags +global_header -f tee -use_fifo 1 -fifo_options \\\n  attempt_recovery=1:recover_any_error=1:recovery_wait_time=1:drop_pkts_on_overflow=1:restart_with_keyframe=1:queue_size=1000";

function twinCommand(rtmp: string): string {
  const at = (host: string): string => rtmp.replace(/\/\/(\[.*?\]|[^:/]*)/, `//${host}`);
  return `ffmpeg ${TEST_PICTURE} -map 0:v -map 1:a \\\n  ${H264} -c:a aac -b:a 128k \\\n  ${TEE} \\\n  "[f=flv]${at("EDGE_1")}|[f=flv]${at("EDGE_2")}?backup=1"`;
}

export function recipes(ingest: Ingest, title: string, key: string | undefined, passphrase?: string): Recipe[] {
  const text = studio.encoder;
  const secret = key !== undefined;
  const shown = key ?? NO_KEY;
  // The key names its stream. Alone it also fits fields that take at most 64 characters or reject "?" and "#".
  const rtmp = `${ingest.rtmp_server}/${shown}`;
  const inUrl = passphrase !== undefined && URL_SAFE.test(passphrase) ? passphrase : undefined;
  const encryption = ingest.srt_passphrase_set ? `&passphrase=${inUrl ?? NO_PASSPHRASE}` : "";
  const srtSecret = secret || inUrl !== undefined;
  const srt = ingest.srt.replace(/streamid=[^&]*/, `streamid=${shown}`) + encryption;
  const backupUrl = ingest.srt_backup.replace("{key}", shown);
  const srtBackup = [
    { label: text.backupUrl("SRT"), value: backupUrl + encryption, secret: srtSecret },
    { label: text.backupStreamId, value: new URL(backupUrl).searchParams.get("streamid") ?? "", secret },
  ];
  const whipBackup = { label: text.backupUrl("WHIP"), value: ingest.whip_backup };
  const rtmpBackup = { label: text.backupUrl("RTMP"), value: `${rtmp}?backup=1`, secret };
  const twin = { label: text.twinCommand, value: twinCommand(rtmp), secret, block: true };
  return [
    {
      id: "obs-rtmp",
      name: "OBS (RTMP)",
      steps: text.rtmp,
      backup: [{ label: text.backupServer, value: ingest.rtmp_server_backup }],
      fields: [
        { label: text.server, value: ingest.rtmp_server },
        { label: studio.streamKey, value: shown, secret },
      ],
    },
    {
      id: "obs-whip",
      name: "OBS (WHIP)",
      steps: text.whip,
      warning: text.whipWarning,
      backup: [{ ...whipBackup, label: text.backupServer }],
      fields: [
        { label: text.server, value: ingest.whip },
        { label: text.token, value: shown, secret },
      ],
    },
    {
      id: "srt",
      name: "SRT",
      steps: text.srt,
      backup: srtBackup,
      usesSrt: true,
      fields: [
        { label: text.srtUrl, value: srt, secret: srtSecret },
        { label: text.server, value: srt.replace(/\?.*/, "") },
        { label: studio.outputs.streamId, value: shown, secret },
      ],
    },
    {
      id: "ffmpeg",
      name: "ffmpeg",
      steps: text.ffmpeg,
      backup: [whipBackup, rtmpBackup, ...srtBackup.slice(0, 1), twin],
      usesSrt: true,
      fields: [
        {
          label: "RTMP",
          value: `ffmpeg ${TEST_PICTURE} \\\n  ${H264} -c:a aac -b:a 128k \\\n  -f flv "${rtmp}"`,
          secret,
          block: true,
        },
        {
          label: "SRT",
          value: `ffmpeg ${TEST_PICTURE} \\\n  ${H264} -c:a aac -b:a 128k \\\n  -f mpegts "${srt}"`,
          secret: srtSecret,
          block: true,
        },
        {
          label: text.ffmpegWhip,
          value: `ffmpeg ${TEST_PICTURE} \\\n  ${H264} -c:a libopus -ar 48000 -ac 2 \\\n  -authorization "${shown}" -f whip "${ingest.whip}"`,
          secret,
          block: true,
        },
      ],
    },
    {
      id: "gstreamer",
      name: "GStreamer",
      steps: text.gstreamer,
      backup: [whipBackup, rtmpBackup],
      fields: [
        {
          label: "RTMP",
          value: `gst-launch-1.0 flvmux name=mux streamable=true ! rtmp2sink location="${rtmp}" \\\n  videotestsrc is-live=true ! video/x-raw,width=1280,height=720,framerate=30/1 ! videoconvert \\\n  ! x264enc tune=zerolatency bframes=0 key-int-max=60 bitrate=2500 ! h264parse ! mux. \\\n  audiotestsrc is-live=true ! audioconvert ! avenc_aac ! aacparse ! mux.`,
          secret,
          block: true,
        },
        {
          label: "WHIP",
          value: `gst-launch-1.0 videotestsrc is-live=true ! video/x-raw,width=1280,height=720,framerate=30/1 ! videoconvert \\\n  ! x264enc tune=zerolatency bframes=0 key-int-max=60 bitrate=2500 ! video/x-h264,profile=constrained-baseline ! h264parse ! rtph264pay config-interval=-1 \\\n  ! application/x-rtp,media=video,encoding-name=H264,payload=96 ! whip.sink_0 \\\n  audiotestsrc is-live=true ! audioconvert ! opusenc ! rtpopuspay ! application/x-rtp,media=audio,encoding-name=OPUS,payload=97 ! whip.sink_1 \\\n  whipsink name=whip whip-endpoint="${ingest.whip}" auth-token="${shown}"`,
          secret,
          block: true,
        },
      ],
    },
    {
      id: "phone",
      name: text.phone,
      steps: text.phoneSteps,
      warning: text.larixWarning,
      backup: [rtmpBackup],
      fields: [
        { label: text.rtmpAddress, value: rtmp, secret },
        { label: text.server, value: ingest.rtmp_server },
        { label: studio.streamKey, value: shown, secret },
      ],
      codes: appLinks(ingest, title, shown, passphrase),
    },
  ];
}

/** In characters. A long title would make the QR code too dense to scan. */
const APP_NAME_MAX = 40;

/**
 * Moblin, which is free, comes before Larix. SRT, which copes better with mobile networks, comes before RTMP, and is
 * left out where the app could not connect with it.
 */
function appLinks(ingest: Ingest, title: string, key: string, passphrase: string | undefined): AppLink[] {
  const name = [...title].slice(0, APP_NAME_MAX).join("");
  const rtmp = `${ingest.rtmp_server}/${key}`;
  const srt = ingest.srt.replace(/\?.*/, "");
  const encrypted = ingest.srt_passphrase_set;
  const encryption = encrypted && passphrase ? { srtpass: passphrase, srtpbkl: "16" } : undefined;
  const links: AppLink[] = [];
  // Moblin's own SRT implementation has no encryption.
  if (!encrypted) links.push({ label: "Moblin (SRT)", url: moblin(`${srt}?streamid=${key}`, name) });
  if (ingest.rtmp_server) links.push({ label: "Moblin (RTMP)", url: moblin(rtmp, name) });
  if (!encrypted || encryption) {
    const options = { srtmode: "c", srtstreamid: key, srtlatency: "2000", ...encryption };
    links.push({ label: "Larix (SRT)", url: larix(srt, name, options) });
  }
  if (ingest.rtmp_server) links.push({ label: "Larix (RTMP)", url: larix(rtmp, name) });
  return links;
}

/** A Larix Grove link. It replaces a connection of the same name, because Larix would otherwise publish to both. */
export function larix(url: string, name: string, options: Record<string, string> = {}): string {
  const fields = Object.entries({ url, name, mode: "va", overwrite: "on", ...options });
  return `larix://set/v1?${fields.map(([field, value]) => `conn[][${field}]=${encodeURIComponent(value)}`).join("&")}`;
}

/** The fields are those of Moblin's `MoblinSettingsUrl.swift`. This video reaches every viewer without conversion. */
function moblin(url: string, name: string): string {
  const video = { codec: "H.264/AVC", bFrames: false, maxKeyFrameInterval: 2 };
  return `moblin://?${encodeURIComponent(JSON.stringify({ streams: [{ name, url, selected: true, video }] }))}`;
}
