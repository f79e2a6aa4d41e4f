/** Publishes FLV tags by RTMP exactly as they are, each at its time. Needs ffmpeg. */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

const FILE_HEADER_BYTES = 13;
const TAG_HEADER_BYTES = 11;
/** With the format `data`, ffmpeg only speaks RTMP. Its FLV demuxer would drop `onCuePoint`. */
const RELAY = "-v error -probesize 32 -f data -i - -map 0 -c copy -flush_packets 1 -tcp_nodelay 1 -f data";

/** An `onCuePoint` tag with a name. */
export function cuePoint(ms, name) {
  const string = (text) => `\0${String.fromCharCode(text.length)}${text}`;
  const body = `\x02${string("onCuePoint")}\x03${string("name")}\x02${string(name)}\0\0\x09`;
  const tag = Buffer.alloc(TAG_HEADER_BYTES + body.length + 4);
  tag[0] = 18;
  tag.writeUIntBE(body.length, 1, 3);
  tag.writeUIntBE(ms, 4, 3);
  tag.write(body, TAG_HEADER_BYTES, "latin1");
  tag.writeUInt32BE(tag.length - 4, tag.length - 4);
  return tag;
}

/** `beforeFrame` may return a tag to send before the video frame with that timestamp. `startedAt` is the Unix time of timestamp 0 in ms. */
export function publishFlv(flv, url, beforeFrame = () => undefined) {
  const ffmpeg = spawn("ffmpeg", [...RELAY.split(" "), url], { stdio: ["pipe", "ignore", "inherit"] });
  const startedAt = Date.now();
  const send = async () => {
    // ffmpeg may be stopped before the end.
    ffmpeg.stdin.on("error", () => undefined).write(flv.subarray(0, FILE_HEADER_BYTES));
    for (let offset = FILE_HEADER_BYTES; offset < flv.length && !ffmpeg.killed; ) {
      const tag = flv.subarray(offset, offset + TAG_HEADER_BYTES + flv.readUIntBE(offset + 1, 3) + 4);
      offset += tag.length;
      const ms = tag.readUIntBE(4, 3);
      await sleep(Math.max(0, startedAt + ms - Date.now()));
      const extra = tag[0] === 9 && tag[TAG_HEADER_BYTES + 1] === 1 && beforeFrame(ms);
      ffmpeg.stdin.write(extra ? Buffer.concat([extra, tag]) : tag);
    }
    ffmpeg.stdin.end();
  };
  return { startedAt, finished: send(), stop: () => ffmpeg.kill("SIGKILL") };
}
