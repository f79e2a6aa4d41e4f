import { expect, test } from "vitest";
import { join, split } from "../src/pages/cameras/address";
import { tileMode } from "../src/pages/cameras/tile-mode";

const pasted = (url: string) => split({ url, user: "", password: "" });

test.each(["p@ss", "a#b", "100%", "p%40ss", "$&", "a:b", "1234", ""])(
  "the password %s is hidden, and sent unchanged",
  (password) => {
    for (const rest of ["192.0.2.1:554/live@1?a=b", "camera/1", "[2001:db8::1]"]) {
      const url = `rtsp://admin:${password}@${rest}`;
      expect(pasted(url)).toEqual({ url: `rtsp://${rest}`, user: "admin", password });
      expect(join(pasted(url))).toBe(url);
    }
  },
);

test("a password that looks like a host and path is encoded", () => {
  expect(join({ url: "rtsp://cam/1", user: "me", password: "a@b.c/d" })).toBe("rtsp://me:a%40b.c%2Fd@cam/1");
});

test.each(["http://cam/flv?user=u&password=secret&a=b", "srt://a.example:9?passphrase=secret"])(
  "%s hides its password",
  (url) => {
    expect(pasted(url).url).toBe(url.replace("secret", "•••"));
    expect(join(pasted(url))).toBe(url);
  },
);

test("an address without a login stays whole", () => {
  const url = "rtmp://a.example:1935/live/me@b.example";
  expect(pasted(url)).toEqual({ url, user: "", password: "" });
});

const decodesAll = (): boolean => true;

test.each([
  [{}, {}, "webrtc"],
  [{}, { webrtc: false }, "hls"],
  [{ webrtc_from_viewers: 20 }, {}, "hls"],
  [{ webrtc_from_viewers: 20 }, { isMultiplexed: false }, "still"],
  [{ hls_needs_copy: true }, {}, "still"],
  [{ hls_needs_copy: true }, { webrtc: false }, "still"],
  [{ original_codec: "hvc1.1.6.L93.90" }, {}, "still"],
  [{ original_codec: "hvc1.1.6.L93.90", hls_needs_copy: true }, { decodes: decodesAll }, "hls"],
  [{ original_codec: "hvc1.1.6.L93.90" }, { decodes: decodesAll }, "hls"],
])("a tile of %o in %o is %s", (media, browser, mode) => {
  const h264 = { video: true, audio: true, webrtc: true, unplayable_video: false, unplayable_audio: false };
  expect(tileMode({ ...h264, ...media }, { webrtc: true, isMultiplexed: true, decodes: () => false, ...browser })).toBe(
    mode,
  );
});
