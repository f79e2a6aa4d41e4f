import type { cut as english } from "../en/cut";

export const cut: typeof english = {
  real: (from, to) => `Zuschauer bekommen ${from} bis ${to}.`,
  why: "Dieses Video lässt sich nicht genau an den gewählten Stellen schneiden, oder es wurde dort nicht aufgezeichnet. Außerhalb deiner Auswahl wird nichts gezeigt.",
  empty:
    "Zuschauer würden von diesem Teil nichts bekommen: Er wurde nicht aufgezeichnet oder hat keinen Keyframe. Wähle einen längeren.",
};
