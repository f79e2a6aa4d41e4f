import type { recordingPage as english } from "../en/recording-page";

export const recordingPage: typeof english = {
  lost: "Diese Aufzeichnung ist fehlgeschlagen und lässt sich nicht abspielen.",
  toStream: "Zum Stream",
  playFrom: (position) => `Ab ${position} abspielen`,
};
