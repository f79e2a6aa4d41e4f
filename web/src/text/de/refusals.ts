import type { refusals as english } from "../en/refusals";

export const refusals: typeof english = {
  "too-many-tokens": "Dieser Stream hat zu viele Freigabelinks. Widerrufe erst ein paar.",
  "token-not-found": "Diesen Link gibt es nicht mehr.",
  "recordings-off": "Streams können hier nicht aufgezeichnet werden. Frag einen Administrator.",
  "query-too-slow": "Diese Anfrage hat zu lange gedauert.",
  "bad-login": "E-Mail oder Passwort ist falsch.",
  busy: "Gerade melden sich zu viele Leute an.",
  "common-password":
    "Das ist eines der häufigsten Passwörter und leicht zu erraten. Nimm ein anderes, zum Beispiel vier zufällige Wörter.",
  "edge-not-found": "Dieser Edge läuft nicht mehr.",
  "edge-too-old": "Dieser Edge ist zu alt, um ihn hier zu leeren. Beende stattdessen seinen Prozess.",
  "email-taken": "Mit dieser E-Mail-Adresse gibt es schon ein Konto.",
  "key-not-found": "Dieser Streamschlüssel ist schon widerrufen.",
  "last-admin": "Du bist der einzige Administrator. Mach zuerst jemand anderen zum Administrator.",
  "handle-taken": "Diese Adresse ist vergeben. Wähle eine andere.",
  "last-edge": "Kein anderer Edge kann übernehmen. Starte zuerst einen.",
  "last-node": "Kein anderer Node kann Streams übernehmen.",
  "node-busy": "Dieser Node hat noch Streams oder Sitzungen. Leere ihn zuerst.",
  "node-exists": "Es gibt schon einen Node mit dieser ID.",
  "node-not-found": "Diesen Node gibt es nicht.",
  "own-account": "Du bist mit diesem Konto angemeldet. Ein anderer Administrator kann es ändern.",
  "registration-closed": "Hier kommst du nur mit Einladung rein. Frag einen Administrator danach.",
  "reset-invalid": "Dieser Link ist ungültig oder abgelaufen. Bitte einen Administrator um einen neuen.",
  "company-login-failed":
    "Die Anmeldung mit dem Firmenkonto hat nicht geklappt. Versuch es noch einmal, oder frag einen Administrator.",
  "email-unverified": "Das Firmenkonto hat deine E-Mail-Adresse nicht bestätigt. Frag einen Administrator.",
  "sso-not-allowed": "Dein Firmenkonto hat hier keinen Zugang. Frag einen Administrator.",
  "sso-account-conflict":
    "Diese E-Mail-Adresse ist mit einem anderen Firmenkonto verknüpft. Ein Administrator kann das ändern.",
  "sso-groups-overage": "Dein Firmenkonto ist in zu vielen Gruppen, um den Zugang zu prüfen. Frag einen Administrator.",
  "source-not-found": "Diese Quelle wurde schon entfernt.",
  "sources-restricted":
    "Auf dieser Website können nur Administratoren eine Quelle festlegen. Wende dich an einen Administrator.",
  "output-not-found": "Diese Plattform wurde schon entfernt.",
  "too-many-outputs": "Dieser Stream hat zu viele Plattformen. Entferne zuerst welche.",
  "code-needed": "Gib den Code aus deiner Authenticator-App ein.",
  "wrong-code": "Dieser Code ist falsch oder wurde schon benutzt. Warte auf den nächsten.",
  "sign-in-not-found": "Diese Anmeldung ist schon beendet.",
  "too-many-keys": "Dieser Stream hat zu viele Streamschlüssel. Widerrufe erst ein paar.",
  "too-many-streams": "Du kannst keine weiteren Streams erstellen. Lösche erst ein paar.",
  "wrong-password": "Das aktuelle Passwort ist falsch.",
  "no-h264":
    "Dieser Browser kann kein H.264-Video streamen. Aktiviere in Firefox unter Add-ons → Plugins das OpenH264-Plugin und lade die Seite neu. Oder nimm Chrome, Edge oder Safari.",
  "media-lost": "Verbindung verloren. Wenn das öfter passiert, blockiert vielleicht dein Netzwerk Livevideo.",
  slept: "Dein Gerät war im Ruhezustand. Deshalb ist die Übertragung zu Ende.",
};
