import type * as english from "../en/company";
import { counted } from "../language";

const people = counted("Person", "Personen");

export const invitations: typeof english.invitations = {
  many: "Mehrere einladen",
  list: "Personen",
  means:
    "Füge Adressen, die Empfänger einer E-Mail oder Zeilen einer Tabelle ein. Eine CSV-Datei braucht die Spalten Name und E-Mail.",
  example: "Anna Berg <anna@example.com>",
  file: "Oder wähle eine Datei",
  check: "Liste prüfen",
  rows: "Zeilen der Liste",
  line: (line) => `Zeile ${line}`,
  exists: "Schon vorhanden",
  invalid: "Korrigiere zuerst diese Zeilen.",
  invite: (count) => `${people(count)} einladen`,
  done: (count) => `${people(count)} eingeladen.`,
  mailing: "Die Links werden per E-Mail verschickt.",
  passOn: "Schick jeder Person ihren Link. Später kannst du die Links nicht mehr ansehen.",
  links: "Adressen und Links",
  pending: "Eingeladen",
  expired: "Einladung abgelaufen",
  queued: "E-Mail wartet",
  failed: "E-Mail abgelehnt",
  willRetry:
    "Der Mailserver hat die Nachricht noch nicht angenommen. Sie wird erneut gesendet, oder du gibst den Link selbst weiter.",
  againMeans: "Noch nicht angenommen. Ein neuer Link gilt eine Woche und ersetzt den bisherigen.",
  again: "Erneut einladen",
};

export const setup: typeof english.setup = {
  checking: "SSO und E-Mail werden geprüft …",
  off: (setting) => `Nicht eingerichtet. Setze dafür ${setting}.`,
  connected: "Verbunden.",
  issuer: "Anbieter",
  redirect: "Redirect-URI",
  unverified: (count) =>
    `Der Anbieter hat die E-Mail von ${people(count)} nicht bestätigt. Solche neuen Konten kommen über ihre E-Mail in kein Publikum. Setze OIDC_TRUST_EMAIL=true, wenn dort niemand die eigene Adresse wählen kann.`,
  overage: (count) =>
    `Der Anbieter hat die Gruppen von ${people(count)} weggelassen, weil es zu viele sind. Lass ihn nur die Gruppen dieser Anwendung senden.`,
  own: "Deine letzte SSO-Anmeldung",
  noClaims: "Melde dich mit dem Firmenkonto eines Administrators an, um hier dessen Claims zu sehen.",
  verified: "Bestätigt",
  notVerified: "Nicht bestätigt",
  noRole: "Wird unter Benutzer festgelegt, weil OIDC_ADMIN_GROUP nicht gesetzt ist",
  groups: "Gruppen",
  claims: "Claims",
  mail: "E-Mail",
  server: "Server",
  from: "Absender",
  queued: "Wartend",
  failed: "Abgelehnt",
  recipient: "Empfänger",
  send: "Testmail senden",
  sent: "Der Mailserver hat die Nachricht angenommen. Kommt sie nicht an, sieh im Spam-Ordner nach.",
  proxy: "Reverse Proxy",
  address: "Deine IP-Adresse",
  links: "Links beginnen mit",
  otherSite: (origin) => `Du hast ${origin} geöffnet. Wenn andere das auch tun, setze SITE_URL darauf.`,
  shared: (address) =>
    `Wenn ${address} ein Proxy ist, lass ihn X-Forwarded-For senden und trag ihn in TRUSTED_PROXIES ein. Sonst teilen sich alle seine Clients ein Rate-Limit.`,
};
