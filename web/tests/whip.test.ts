import { beforeEach, expect, test, vi } from "vitest";
import { Problem } from "../rtc/src/problem";
import { read } from "../rtc/src/stats";
import { applyContentHint, send, videoEncodings } from "../rtc/src/whip";

vi.mock("../rtc/src/signal", () => ({
  open: async () => {
    throw new Problem(422, "sdp-unsupported", "section 1");
  },
}));

let offered: string[];
beforeEach(() => {
  const setCodecPreferences = (codecs: RTCRtpCodec[]) => {
    offered = codecs.map(({ mimeType }) => mimeType.replace("video/", ""));
  };
  vi.stubGlobal(
    "RTCPeerConnection",
    class {
      addTransceiver = () => ({ setCodecPreferences });
      close = vi.fn();
    },
  );
});

test.each([
  [["VP8", "rtx", "H264"], ["H264", "rtx"], "sdp-unsupported"],
  [["VP9", "rtx", "VP8"], ["VP8", "rtx"], "no-h264"],
])("a browser with %j offers %j, and a refusal is %s", async (names, expected, code) => {
  vi.stubGlobal("RTCRtpSender", {
    getCapabilities: () => ({ codecs: names.map((name) => ({ mimeType: `video/${name}` })) }),
  });
  const media = { getVideoTracks: () => [{ kind: "video" }], getAudioTracks: () => [{ kind: "audio" }] } as MediaStream;
  const claim = { takeover: false, replaces: undefined, allow: undefined };
  await expect(send("https://edge.test/whip", media, [], "key", claim)).rejects.toMatchObject({ code });
  expect(offered).toEqual(expected);
});

test("simulcast adds two smaller layers", () => {
  expect(videoEncodings(1_000_000, false)).toEqual([{ maxBitrate: 1_000_000 }]);
  expect(videoEncodings(1_000_000, true)).toEqual([
    { rid: "h", scaleResolutionDownBy: 1, maxBitrate: 1_000_000 },
    { rid: "m", scaleResolutionDownBy: 2, maxBitrate: 300_000 },
    { rid: "l", scaleResolutionDownBy: 4, maxBitrate: 100_000 },
  ]);
});

test("simulcast layers add up in bytes, but not in frames", () => {
  const layer = (bytesSent: number) => ({ type: "outbound-rtp", kind: "video", framesSent: 30, bytesSent });
  expect(read([layer(900), layer(100)], "outbound-rtp", 0)).toMatchObject({ frames: 30, bytes: 1_000 });
});

const SHARP = { degradationPreference: "maintain-resolution" };

test.each([
  ["detail", {}, [SHARP]],
  ["detail", SHARP, []],
  ["", SHARP, [{}]],
  ["", {}, []],
])("the content hint %j with the parameters %j sets %j", async (contentHint, parameters, expected) => {
  const sender = { track: { contentHint }, getParameters: () => parameters, setParameters: vi.fn() };
  await applyContentHint(sender as unknown as RTCRtpSender);
  expect(sender.setParameters.mock.calls.flat()).toEqual(expected);
});
