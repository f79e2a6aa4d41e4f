export const clip = {
  from: "Start",
  to: "End",
  here: { from: "Start here", to: "End here" },
  download: "Download clip",
  invalid: "Enter times within the recording, such as 1:30, with the start before the end.",
};
