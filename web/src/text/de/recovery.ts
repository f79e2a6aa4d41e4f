import type { recovery as english } from "../en/recovery";

export const recovery: typeof english = {
  forgot: "Passwort vergessen?",
  means: "Gib deine E-Mail ein. Du bekommst einen Link, mit dem du ein neues Passwort festlegst.",
  send: "Link senden",
  sent: "Falls es zu dieser E-Mail ein Konto mit Passwort gibt, ist ein Link unterwegs. Er läuft in einem Tag ab.",
  choose: (name) => `Hallo ${name}. Wähle ein Passwort, um dich anzumelden.`,
  revokes: "Dadurch wirst du überall abgemeldet, und deine API-Schlüssel werden widerrufen.",
  welcome: "Einladung annehmen",
  trust: "Er kann sie beim Anbieter bestätigen oder OIDC_TRUST_EMAIL setzen.",
  newLink: "Neuen Link anfordern",
};
