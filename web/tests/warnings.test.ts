import { expect, test } from "vitest";
import type { TranscodingProblem } from "../src/api/schema";
import { explain } from "../src/text/warnings";

const warning = (code: string) => ({ code, severity: "warning" as const, message: "m", remedy: "r" });

test("a warning says that its cause is converted only if it is", () => {
  expect(explain(warning("b_frames"), { audio: true }, "de").message).toContain("per HLS");
  expect(explain(warning("b_frames"), { webrtc: true }, "de").message).toContain("umgewandelte Kopie");
  expect(explain(warning("b_frames"), { webrtc: true }, "en")).toMatchObject({ message: "m", remedy: "r" });
  expect(explain(warning("unsupported_audio_codec"), { audio: true }, "de")).toMatchObject({
    message: expect.stringContaining("in AAC umgewandelt"),
    remedy: expect.stringContaining("-c:a aac"),
  });
});

test("a transcoding problem is explained, by the server's text if it is unknown", () => {
  const message = (problem: string) =>
    explain(warning("transcoding_unavailable"), { problem: problem as TranscodingProblem }, "de").message;
  expect([message("quota"), message("new")]).toEqual([expect.stringContaining("Limit"), "m"]);
});
