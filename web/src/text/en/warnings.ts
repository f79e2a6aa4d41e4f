import type { HealthWarning, TranscodingProblem } from "../../api/schema";

export type Advice = Pick<HealthWarning, "message" | "remedy">;

/** By warning code. The API's own texts are English. */
const translations: Record<string, Advice> = {};
/** By warning code: the message while the cause is being converted. */
const converted: Record<string, string> = {};

export const warnings = {
  translations,
  converted,
  problems: {
    off: {
      message: "This stream needs transcoding, but it is turned off.",
      remedy: "Ask an administrator to set EDGE_TRANSCODE_CORES.",
    },
    ffmpeg_missing: {
      message: "This stream needs transcoding, but the server has no ffmpeg.",
      remedy: "Ask an administrator to install ffmpeg on the edges.",
    },
    no_capacity: {
      message: "No server has enough spare capacity to transcode this stream.",
      remedy: "Choose fewer renditions or a lower resolution, or ask an administrator to add capacity.",
    },
    quota: {
      message: "This account has reached its limit of transcoded streams.",
      remedy: "End another transcoded stream, or ask an administrator to raise the limit.",
    },
    failed: {
      message: "Transcoding failed.",
      remedy: "Restart the encoder. If that does not help, ask an administrator to check the edge's log.",
    },
    too_slow: {
      message: "The server cannot transcode this stream in real time.",
      remedy: "Choose fewer renditions, or lower the resolution or frame rate.",
    },
  } satisfies Record<TranscodingProblem, Advice>,
};
