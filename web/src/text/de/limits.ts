import type { limits as english } from "../en/limits";

export const limits: typeof english = {
  max_viewers: { label: "Zuschauerlimit", hint: "So viele dürfen gleichzeitig zusehen. Leer bedeutet unbegrenzt." },
  expected_viewers: { label: "Erwartetes Publikum", hint: "Damit kann der Cluster vor dem Start Server hinzufügen." },
  none: "Keins",
  atOnce: (viewers) => `${viewers} gleichzeitig`,
  trafficLow: (share) =>
    `Du hast ${share} deines monatlichen Datenvolumens verbraucht. Ist es aufgebraucht, werden neue Zuschauer abgewiesen.`,
  trafficUsedUp:
    "Dein monatliches Datenvolumen ist aufgebraucht, daher werden neue Zuschauer abgewiesen. Ein Administrator kann das Limit erhöhen.",
  verdicts: {
    fits: (expected, room) =>
      `Der Cluster reicht für das erwartete Publikum von ${expected}. Er hat Platz für etwa ${room}.`,
    needs_edges: (expected, room) =>
      `Das erwartete Publikum von ${expected} braucht mehr Server: Derzeit ist Platz für etwa ${room}. Frag einen Administrator, ob sie automatisch hinzukommen.`,
    too_large: (expected, room) =>
      `Der Cluster reicht nicht für das erwartete Publikum von ${expected}. Er hat höchstens Platz für etwa ${room}. Wende dich an einen Administrator.`,
    over_limit: (expected, room) => `Das erwartete Publikum von ${expected} übersteigt das Zuschauerlimit von ${room}.`,
  },
  assumed: "Das ist eine Schätzung, bis der Cluster ein größeres Publikum hatte.",
};
