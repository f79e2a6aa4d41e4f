/** A test video whose frames show their own time, with CEA-608 captions. Needs ffmpeg. */
import { execFileSync } from "node:child_process";

export const FPS = 25;
export const BITS = 16;
const FLV_HEADER_BYTES = 13;
const TAG_HEADER_BYTES = 11;
const AVC_HEADER_BYTES = 5;

/**
 * The byte pair of a frame. A pop-on caption is loaded during each second, and shown from the start of the next.
 * @param {number} frame
 * @returns {number[]}
 */
function captionPair(frame) {
  const text = `\x14\x2f\x14\x20\x14\x2e\x14\x70<Caption> for second ${Math.floor(frame / FPS) + 1}`;
  const withParity = (/** @type {number} */ byte) =>
    byte.toString(2).replaceAll("0", "").length % 2 ? byte : byte | 0x80;
  return [0, 1].map((index) => withParity(text.charCodeAt(2 * (frame % FPS) + index) || 0));
}

/**
 * An FLV file with the frame number in binary along its top edge.
 * @param {number} seconds
 * @param {string} x264 Encoder options.
 * @returns {Buffer}
 */
export function pattern(seconds, x264) {
  const counter = `color=s=${BITS}x2:r=${FPS},geq='255*mod(floor(N/pow(2,X)),2)':128:128,scale=320:12:flags=neighbor`;
  const graph = `${counter}[top];smptebars=s=320x168:r=${FPS}[bars];[top][bars]vstack,setsar=1;sine`;
  const args = `-v error -filter_complex ${graph} -t ${seconds} -c:v libx264 -preset ultrafast -pix_fmt yuv420p ${x264} -c:a aac -aac_coder fast -f flv -`;
  const flv = execFileSync("ffmpeg", args.split(" "), { maxBuffer: 2 ** 26 });
  const output = [flv.subarray(0, FLV_HEADER_BYTES)];
  for (let at = FLV_HEADER_BYTES; at < flv.length; ) {
    let tag = flv.subarray(at, at + TAG_HEADER_BYTES + flv.readUIntBE(at + 1, 3) + 4);
    at += tag.length;
    if (tag[0] === 9 && tag[TAG_HEADER_BYTES + 1] === 1) {
      const pts = tag.readUIntBE(4, 3) + tag.readIntBE(TAG_HEADER_BYTES + 2, 3);
      const pair = Buffer.from(captionPair(Math.floor((pts * FPS) / 1000))).toString("hex");
      const sei = Buffer.from(`0000001206040eb50031474139340341fffc${pair}ff80`, "hex");
      const split = TAG_HEADER_BYTES + AVC_HEADER_BYTES;
      tag = Buffer.concat([tag.subarray(0, split), sei, tag.subarray(split)]);
      tag.writeUIntBE(tag.length - TAG_HEADER_BYTES - 4, 1, 3);
      tag.writeUInt32BE(tag.length - 4, tag.length - 4);
    }
    output.push(tag);
  }
  return Buffer.concat(output);
}

/**
 * The time in the frame that the player shows, and the caption on it.
 * @param {import("playwright-core").Page} page
 * @returns {Promise<{ seconds: number, caption: string | undefined }>}
 */
export function onScreen(page) {
  return page.locator(".stage video").evaluate(
    (video, [bits, fps]) => {
      const canvas = new OffscreenCanvas(320, 180).getContext("2d", { willReadFrequently: true });
      canvas.drawImage(video, 0, 0, 320, 180);
      let frame = 0;
      for (let bit = 0; bit < bits; bit++)
        if (canvas.getImageData(((bit + 0.5) * 320) / bits, 5, 1, 1).data[1] > 128) frame += 2 ** bit;
      const track = [...video.textTracks].find(({ mode }) => mode === "showing");
      return { seconds: frame / fps, caption: track?.activeCues[0]?.getCueAsHTML().textContent };
    },
    [BITS, FPS],
  );
}
