import { beforeEach, expect, test } from "vitest";
import type { TranscodingProblem } from "../src/api/schema";
import { speak } from "../src/text/language";
import { explain } from "../src/text/warnings";

const warning = (code: string) => ({ code, severity: "warning" as const, message: "m", remedy: "r" });

beforeEach(() => speak("de"));

test("English warnings are the server's own", async () => {
  await speak("en");
  expect(explain(warning("b_frames"), { webrtc: true })).toMatchObject({ message: "m", remedy: "r" });
});

test("a warning says that its cause is converted only if it is", () => {
  expect(explain(warning("b_frames"), { audio: true }).message).toContain("per HLS");
  expect(explain(warning("b_frames"), { webrtc: true }).message).toContain("umgewandelte Kopie");
  expect(explain(warning("unsupported_audio_codec"), { audio: true })).toMatchObject({
    message: expect.stringContaining("in AAC umgewandelt"),
    remedy: expect.stringContaining("-c:a aac"),
  });
});

test("a transcoding problem is explained, by the server's text if it is unknown", () => {
  const message = (problem: string) =>
    explain(warning("transcoding_unavailable"), { problem: problem as TranscodingProblem }).message;
  expect([message("quota"), message("new")]).toEqual([expect.stringContaining("Limit"), "m"]);
});
