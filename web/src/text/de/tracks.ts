import type { tracks as english } from "../en/tracks";

export const tracks: typeof english = {
  video: "Video in HEVC, AV1 und VP9",
  byDefault: (mode) => `Standard dieser Seite: ${mode}`,
  modes: {
    original: "Original behalten",
    h264: "Immer in H.264 umwandeln",
  },
  videoMeans:
    "Das Original wird unverändert aufgezeichnet und nur für Zuschauer umgewandelt, die es nicht abspielen können. Ständiges Umwandeln braucht auch ohne Zuschauer Rechenleistung. Eine Änderung gilt ab der nächsten Verbindung des Encoders.",
  multitrack: "Mehrere Qualitätsstufen aus OBS",
  largest: "Höchste Qualität",
  config: "Konfiguration (JSON)",
  multitrackMeans: (rate) =>
    `OBS ab Version 31 kann drei Qualitätsstufen selbst kodieren, sodass der Server nichts umwandelt. Das braucht eine Leinwand in 16:9 und ${rate} Upload.`,
  steps: [
    "Schalte unter Einstellungen → Stream Multitrack-Video ein. Fehlt die Option, starte OBS mit --enable-multitrack-video-dev.",
    "Schalte das Überschreiben der Konfiguration ein, und füge diesen Text ein.",
  ],
};
