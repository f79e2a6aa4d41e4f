export const recordingPage = {
  lost: "This recording failed. There is nothing to play.",
  toStream: "Go to stream",
  playFrom: (position: string) => `Play from ${position}`,
};
