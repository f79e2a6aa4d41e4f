/** The configuration with which OBS sends its own ladder by Enhanced RTMP. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { tracks as text } from "../../text/tracks";
import { Copy } from "../../ui/copy";
import { bitrate } from "../../ui/time";

const P720 = { width: 1280, height: 720, kbps: 2_500 };
const P360 = { width: 640, height: 360, kbps: 600 };
/** Largest first, because the first track is the one that is recorded. */
const LADDERS = {
  "1080p": [{ width: 1920, height: 1080, kbps: 5_000 }, P720, P360],
  "720p": [P720, { width: 852, height: 480, kbps: 1_200 }, P360],
};
const AUDIO_KBPS = 160;

/** `GoLiveApi::Config` of OBS's `multitrack-video.hpp`. Switching renditions needs aligned keyframes, and WebRTC needs video without B-frames. */
function obsConfig(largest: keyof typeof LADDERS): string {
  const encoder_configurations = LADDERS[largest].map(({ width, height, kbps }) => ({
    type: "obs_x264",
    width,
    height,
    canvas_index: 0,
    settings: {
      rate_control: "CBR",
      bitrate: kbps,
      keyint_sec: 2,
      preset: "veryfast",
      x264opts: "bframes=0 scenecut=0",
    },
  }));
  const live = [{ codec: "aac", track_id: 0, channels: 2, settings: { bitrate: AUDIO_KBPS } }];
  return JSON.stringify({ encoder_configurations, audio_configurations: { live } }, null, 2);
}

export function Multitrack(): JSX.Element {
  const [largest, setLargest] = useState<keyof typeof LADDERS>("1080p");
  return (
    <details class="panel">
      <summary>{text.multitrack}</summary>
      <div class="stack">
        <p class="soft">
          {text.multitrackMeans(bitrate(LADDERS[largest].reduce((sum, { kbps }) => sum + kbps, AUDIO_KBPS)))}
        </p>
        <label>
          {text.largest}
          <select value={largest} onInput={({ currentTarget }) => setLargest(currentTarget.value as typeof largest)}>
            {Object.keys(LADDERS).map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <ol>
          {text.steps.map((step) => (
            <li key={step}>{step}</li>
          ))}
        </ol>
        <Copy label={text.config} value={obsConfig(largest)} block />
      </div>
    </details>
  );
}
