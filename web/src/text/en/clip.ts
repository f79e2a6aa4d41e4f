export const clip = {
  from: "Start",
  to: "End",
  here: { from: "Start here", to: "End here" },
  download: "Download clip",
  keyframes:
    "This download is not re-encoded, so it starts at the keyframe before the start and can be longer than this range.",
  invalid: "Enter times within the recording, such as 1:30, with the start before the end.",
};
