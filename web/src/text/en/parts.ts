export const parts = {
  isPart: "This recording is one part of an event.",
  openWhole: "Open the whole event",
  unfinished: "The event is still being recorded or saved. It appears here once it is complete.",
  part: (place: number) => `Part ${place}`,
  partsMean: "The event plays without its breaks. Open a part to cut a clip or upload captions.",
};
