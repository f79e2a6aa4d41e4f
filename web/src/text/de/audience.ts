import type { audience as english } from "../en/audience";

export const audience: typeof english = {
  signIn: "Zum Zuschauen anmelden",
  signInWhy: "Dieser Stream ist nur für angemeldete Zuschauer. Danach geht es hier weiter.",
  company: "Mit Firmenkonto anmelden",
  password: "Mit Passwort anmelden",
  excluded: "Du gehörst nicht zum Publikum dieses Streams",
  excludedWhy: (email) =>
    `Du bist als ${email} angemeldet. Bitte die Veranstalter um Zugriff. Falls du gerade erst in eine Gruppe aufgenommen wurdest, melde dich neu an.`,
  overage: "Dein Firmenkonto ist in mehr Gruppen, als sein Anbieter auflisten kann. Frag einen Administrator.",
  unverified: (email) =>
    `Dein SSO-Anbieter hat ${email} nicht bestätigt. Frag einen Administrator nach OIDC_TRUST_EMAIL.`,
  again: "Neu anmelden",
  calendar: "Zum Kalender hinzufügen",
  recorded: "Die Veranstalter sehen, wer du bist und wie lange du zuschaust.",
  rehearsal: "Probe: Das sehen nur Manager.",
  watchReplay: "Wiederholung ansehen",
};
